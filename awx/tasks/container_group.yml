# SPDX-License-Identifier: GPL-3.0-or-later
---
# Sets up the container group for configure.yml. An existing pod keeps everything that no variable decides.
# AWX merges the pod into its default one, and adds the image, the command and the secret for the registry.
- name: Read the existing pod
  ansible.builtin.set_fact:
    old_pod: >-
      {{ found_instance_groups | selectattr('name', 'eq', called) | map(attribute='pod_spec_override')
         | join | from_yaml or {} }}

- name: Add the mount to the job's container
  ansible.builtin.set_fact:
    worker: "{{ container | combine({'volumeMounts': mounts if home_mounts else mounts + [new_mount]}) }}"
    volume_name: "{{ home_mounts[0].name | default(new_mount.name) }}"
  vars:
    # AWX replaces lists, so its resource requests are repeated.
    new_container: {name: worker, resources: {requests: {cpu: 250m, memory: 100Mi}}}
    new_mount: {name: holdfast, mountPath: /var/lib/holdfast-controller}
    container: "{{ old_pod.spec.containers[0] | default(new_container) }}"
    mounts: "{{ container.volumeMounts | default([], true) }}"
    home_mounts: "{{ mounts | selectattr('mountPath', 'eq', new_mount.mountPath) }}"

# An existing pod gets no default group: it may run on OpenShift, which rejects a group outside the namespace's range.
- name: Choose the group that owns the volume
  ansible.builtin.set_fact:
    security_context: "{{ policy | combine(other_settings, {} if group == 'auto' else {'fsGroup': group | int}) }}"
  vars:
    # Without this, every mount makes the keys readable and writable for the group.
    policy: {fsGroupChangePolicy: OnRootMismatch}
    old_context: "{{ old_pod.spec.securityContext | default({}, true) }}"
    old_group: "{{ old_context.fsGroup if old_context.fsGroup | default('') is number else 'auto' }}"
    other_settings: "{{ old_context | dict2items | rejectattr('key', 'eq', 'fsGroup') | items2dict }}"
    group: "{{ fs_group if fs_group != '' else (old_group if old_pod else 1000) }}"

- name: Set up the container group that mounts the volume
  awx.awx.instance_group:
    name: "{{ called }}"
    is_container_group: true
    pod_spec_override: "{{ omit if pod == old_pod else pod | to_nice_yaml(indent=2) | trim }}"
  vars:
    volume:
      name: "{{ volume_name }}"
      persistentVolumeClaim: {claimName: "{{ claim }}"}
    old_volumes: "{{ old_pod.spec.volumes | default([], true) }}"
    other_volumes: "{{ old_volumes | rejectattr('name', 'eq', volume_name) }}"
    changes:
      containers: "{{ [worker] + (old_pod.spec.containers | default([], true))[1:] }}"
      volumes: "{{ old_volumes if volume in old_volumes | list else [volume] + other_volumes | list }}"
      securityContext: "{{ security_context }}"
    spec: "{{ old_pod.spec | default({}, true) | combine(changes) }}"
    pod: "{{ {'apiVersion': 'v1', 'kind': 'Pod'} | combine(old_pod, {'spec': spec}) }}"
