---
breaking_changes:
  - configure, build, api_objects - a write that would send a user an empty password is refused, because the server
    keeps the old one. Supply the password, or remove it from the entry.
