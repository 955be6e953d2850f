---
breaking_changes:
  - upgrade - stops if its token cannot read the policies or roles that the new version treats differently. Run
    ``policies``, which adds those rules to ``holdfast-upgrade``, or set ``holdfast_override=possible_differences``.
  - policies - the new rules of ``holdfast-upgrade`` only read, and replace wider ones. Take that policy from
    administrators who have ``path "*"``.
  - upgrade, migrate - know the changes up to OpenBao 2.7.4, and stop for parameter rules, Kubernetes tokens and other
    objects that they affect.
  - migration_check, node - without a version, a move to OpenBao is checked for 2.6.6 and 2.7.4. Name the version with
    ``to_version`` or ``--to-version``.
  - migrate - needs the consent ``alias-case`` for a mount that would stop telling apart names that differ in case.
minor_changes:
  - upgrade - names the auth methods in which holdfast will stop ignoring the case of names.
  - upgrade, migrate - say if the target is newer than the table of differences.
bugfixes:
  - migrate - accepts a token role with ``period``, ``explicit_max_ttl`` or ``bound_cidrs`` in OpenBao 2.7.4.
