# SPDX-License-Identifier: GPL-3.0-or-later
---
# In the form of infra.aap_configuration (controller_credential_types) and of awx.awx.credential_type.
controller_credential_types:
  - name: holdfast cluster
    description: A token for a cluster and the CA of its API. Unseal keys are kept elsewhere (holdfast_shares_command).
    kind: cloud
    inputs:
      fields:
        - id: token
          type: string
          label: Token
          secret: true
          help_text: A token that may do what the jobs do. It need not be the root token.
        - id: ca
          type: string
          label: CA certificate of the API (PEM)
          multiline: true
    injectors:
      env:
        VAULT_TOKEN: "{% raw %}{{ token }}{% endraw %}"
        VAULT_CACERT: "{% raw %}{% if ca %}{{ tower.filename.ca }}{% endif %}{% endraw %}"
      file:
        template.ca: "{% raw %}{{ ca }}{% endraw %}"
