---
bugfixes:
  - >-
    playbooks and modules - the error of a token command names ``holdfast_token_command`` and its script, and quotes
    its error output with credentials masked. A command that prints ``null`` or no token has failed.
  - the file ``env`` - a token command that fails or prints ``null`` no longer replaces the shell's token.
breaking_changes:
  - >-
    status, raft_info - a token command that fails is the finding ``login_failed``, beside those that need no token.
    ``raft_info`` no longer fails for it, so test its ``problems``.
  - >-
    build - with ``holdfast_config`` and no token, the run starts and unseals the servers, and then fails at the
    configuration. It is no longer refused.
