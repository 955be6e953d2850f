---
minor_changes:
  - migrate - warns if the old cluster admits TLS 1.2 and the new one does not.
