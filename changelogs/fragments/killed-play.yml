---
bugfixes:
  - modules - a task that waits for another task of its cluster changes nothing after ``ansible-playbook`` was killed.
