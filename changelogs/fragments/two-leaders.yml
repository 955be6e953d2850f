---
breaking_changes:
  - modules - a task with several addresses is refused while they lead to two leaders, unless it only reports, seals or
    unseals. It could save or change the old side of a recovered cluster. Stop that side, or give one leader's address.
