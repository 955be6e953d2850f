---
security_fixes:
  - examples/pipeline - with the earlier steps for GitHub and GitLab, an unmerged branch could reach the writing token,
    the SSH key and the password. Follow the numbered steps in ``docs/start/ci.md``, and copy the new claims.
minor_changes:
  - status - ``holdfast_status_preview=true`` validates the inventory as ``build`` does, and names the hosts that would
    join or leave and a new version. It needs no SSH and no keys.
  - examples/pipeline - the jobs try each server, the verdict fails without a result, and administrators have a login
    for emergencies.
bugfixes:
  - node - closes the connection after it has refused a chunked body that had arrived completely.
