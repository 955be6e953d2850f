---
breaking_changes:
  - holdfast_node - only the certificates and keys of a PEM file go to a server. A file with comments or other blocks is
    rewritten once, without a restart. No step is needed.
  - holdfast_node - the run fails if a server does not load its new certificate, and the old files are restored. See the
    server's log, and run again.
  - holdfast_node - a PEM file on a host is refused if OpenBao or Vault would skip one of its blocks. Save it as UTF-8
    without a byte order mark.
  - node - ``transit/restore`` refuses a backup whose JSON is not plain UTF-8. Convert the JSON before you encode it.
bugfixes:
  - Certificates, CAs, TLS keys, PGP keys and seal keys may have a byte order mark, be UTF-16, or be joined from several
    files. That also holds for the files that the holdfast server and its command read.
  - A key file under SOPS, age or git-crypt is named as such, and its ciphertext is not sent as a token.
  - api_objects - a field such as ``username`` that repeats the end of its path needs no record. Pruning spares the
    built-in objects of the OpenID provider.
  - config_export - an object with a control character in its name is listed as left out.
