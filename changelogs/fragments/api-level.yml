---
breaking_changes:
  - node - ``version`` in ``sys/health``, ``sys/seal-status`` and ``sys/unseal`` is now Vault's API level followed by
    holdfast's version, as in ``1.19.2+holdfast.0.10.0``, so Terraform's defaults move an auth method and keep a CA's
    name constraints. Update the collection before the servers, and let your scripts read the part after
    ``+holdfast.``. The collection 0.9.0 can still roll back, but shows the whole string.
  - node - After the upgrade, remove ``vault_version_override`` from Terraform's provider. With ``1.14.0``, it leaves
    out a CA's ``key_usage`` and all name constraints but ``permitted_dns_domains``, so check the CAs that declare them.
  - node - Kubernetes auth refuses ``use_annotations_as_alias_metadata=true``, which had no effect. Remove it.
