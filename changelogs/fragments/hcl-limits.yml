---
bugfixes:
  - holdfast_node - a damaged configuration or policy, such as a file of zeros or an unclosed string, no longer makes a
    run hang. The collection parses up to 8 million characters of HCL. A longer policy can still be written.
