---
bugfixes:
  - api_objects - warn if pruning cannot spare the token's own policies, because the token may not read
    ``auth/token/lookup-self``.
