---
security_fixes:
  - configure, api_objects - the printed policy ``holdfast-config-read`` and the example pipeline's ``ci-read`` show no
    role ID or other credential. Replace your stored copies, and the role IDs of roles with ``bind_secret_id=false``, as
    the upgrade notes describe. The application of the first cluster logs in with a secret ID.
  - pipeline example - a tag named ``main`` or ``HEAD`` cannot bring an unmerged commit into a job or onto ``main``.
    Copy ``ci/commit.sh`` and the jobs again, and require approval of the most recent push.
breaking_changes:
  - configure, api_objects - the drift report needs the third printed policy, ``holdfast-config-drift``. Give it to that
    job before you store ``holdfast-config-read`` again. In the example pipeline, ``nightly`` has a role of its own.
  - configure, api_objects - a dry run without the drift report goes on if its token may not read an object that can
    show a credential, and names it in ``not_compared``.
bugfixes:
  - pipeline example - the jobs install ``gpgv``, which they need for a new release of OpenBao or Vault, or a plugin.
  - pipeline example - on holdfast, branches whose names differ only in case can all log in.
