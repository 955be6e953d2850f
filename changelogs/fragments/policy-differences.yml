---
breaking_changes:
  - >-
    build, grow, rolling_restart, upgrade, drill, migrate - before a change to Vault 1.21 or later, a run now stops for
    a policy that assigns a key twice at any level, such as in ``allowed_parameters``. Before, it succeeded, and the
    policy's tokens got status 500.
  - node - a conversion to Vault 1.21 or later also refuses a policy that lists a parameter twice.
minor_changes:
  - >-
    upgrade - ``holdfast_override=possible_differences`` accepts only the differences that depend on what clients send,
    and still stops for a policy that breaks. ``version_differences`` accepts both, as before.
bugfixes:
  - >-
    upgrade - the check of differences no longer stops for a repeated block, or for a key that is repeated in another
    spelling. Vault accepts both.
  - >-
    upgrade, drill, migrate - the check of differences takes about a second for a policy with 400 wildcard rules. If
    thousands of them overlap, it names the policy as not checked.
