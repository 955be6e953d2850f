---
minor_changes:
  - holdfast_node - ``holdfast_plugins`` downloads, verifies, installs and declares plugins of OpenBao, such as
    ``[kms-aws 0.1.1, auth-ldap 0.2.0]``. ``upgrade``, ``build`` and ``restore`` move the mounts to them, so the upgrade
    from 2.6 to 2.7 is one edit.
