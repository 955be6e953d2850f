---
minor_changes:
  - examples - ``examples/own-repository`` imports ``build`` into a ``site.yml``, and ``examples/own-playbook``
    manages a cluster with the roles and the modules. Each has a page in the manual.
bugfixes:
  - node - the command line reads JSON, policies, keys and tokens in UTF-16 or with a byte order mark.
    ``KEY=@FILE`` converts UTF-16 and still sends UTF-8 unchanged. It warns of the conversion and of a mark.
  - node - the server ignores a byte order mark before a policy and before the input of the transit engine.
  - node - the PKI engine revokes a certificate, and signs a CSR, that follows its private key in one file.
  - node - the errors for a PKCS 7 chain, and for an SSH public key in RFC 4716 or PEM form, name the command that
    converts it.
