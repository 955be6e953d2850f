# SPDX-License-Identifier: Apache-2.0
"""The HTTP layer: parsing of requests, encoding of responses, TLS, limits, and forwarding to the leader.

It knows no API paths, and takes their properties from the pipeline's route table. It may import `core`, `logical` and
`storage`. Its entry points are `server.HttpServer` and `app.Application`.
"""
