---
breaking_changes:
  - node - a policy gets 400 if a rule that denies something has an unknown template, because that rule never applies.
    Stored policies still load. Correct the template before you write such a policy again.
