---
security_fixes:
  - node - names from JWT, OIDC, Kubernetes and certificate logins that differ in case no longer share an entity or an
    external group (GHSA-fgmw-h9wp-wc7g in OpenBao).
  - node - an identity template in an SSH role no longer gives a principal with ``*`` (GHSA-h76r-48x5-36hg in OpenBao).
breaking_changes:
  - node - a JWT, OIDC, Kubernetes or certificate login must spell its name and its groups as their aliases do, also on
    existing mounts. Correct the aliases, or tune the mount to ``case_sensitive_alias=false``.
  - node - an SSH role skips a template whose value has ``*``. Write a wanted wildcard into the role itself.
  - node - a conversion to holdfast asks before it drops a setting of a mount that holdfast does not have.
