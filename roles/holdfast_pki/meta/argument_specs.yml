# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/role_docs.py, from the documentation of the module holdfast_pki.
---
argument_specs:
  main:
    short_description: Manage the CA and the API certificates of a cluster in one directory
    description:
      - Creates and renews a CA, a certificate for each server, and client certificates.
      - Intended to run on the controller. The cluster port has a separate CA, which the servers
        manage themselves.
      - The role C(holdfast_node) does not find the certificates of the role C(holdfast_pki)
        by itself. Set C(holdfast_node_tls_cert_src), C(holdfast_node_tls_key_src) and C(holdfast_node_tls_ca_src)
        to the files C(HOST.pem), C(HOST.key) and C(ca.pem) in C(holdfast_pki_dir), where C(HOST)
        is the host's name in the inventory.
    author:
      - The holdfast developers
    version_added: 0.1.0
    options:
      holdfast_pki_dir:
        type: path
        description: The directory for the files. The CA certificate is C(ca.pem). Each key
          is stored next to its certificate, such as C(ca.key).
        default: ~/.holdfast/pki
      holdfast_pki_ca_common_name:
        type: str
        description: Name of the CA.
        default: holdfast API CA
      holdfast_pki_ca_valid_days:
        type: int
        description: Number of days that a new CA is valid.
        default: 3650
      holdfast_pki_valid_days:
        type: int
        description: Number of days that a new certificate is valid.
        default: 365
      holdfast_pki_renew_before_days:
        type: int
        description: Number of days before its expiry at which a certificate is renewed.
        default: 30
      holdfast_pki_client_names:
        type: list
        description: Names of clients for which a certificate C(client-NAME.pem) is issued.
        elements: str
        default: []
      holdfast_pki_new_keys:
        type: bool
        description: Generate a new key whenever a certificate is reissued. By default, the
          key is reused.
        default: false
      holdfast_pki_ca_rotation:
        type: str
        description: Replaces the CA in three stages, without interrupting clients. Run each
          stage separately. V(begin) creates the new CA. C(ca.pem) then contains both CAs; distribute
          it to all clients. V(switch) reissues all certificates from the new CA. V(finish)
          removes the old CA from C(ca.pem). Run it once every client has the new CA. It fails
          unless every server presents a certificate from the new CA at its C(url).
        choices:
          - begin
          - switch
          - finish
      holdfast_pki_allow_ephemeral:
        type: bool
        description: Allow creating keys and certificates on a path that is not mounted into
          the AWX execution environment. They are lost when the job ends, including the CA's
          key.
        default: false
      holdfast_pki_api_addr:
        type: str
        description: The API address of a host, whose name or address its certificate is for.
          By default C(holdfast_node_api_addr).
      holdfast_pki_subject_alt_names:
        type: list
        description: Further names of a host, as C(DNS:host) and C(IP:address).
        elements: str
