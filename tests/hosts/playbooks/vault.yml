# SPDX-License-Identifier: GPL-3.0-or-later
---
# A cluster of Vault as other people have it: unit, account and places of its Debian package, certificates of openssl,
# no module of ours.
- name: Make three servers one cluster
  hosts: vault
  gather_facts: false
  vars:
    here: "{{ lookup('env', 'HOME') }}"
    url: "https://{{ ansible_host }}:8200"
  environment: {VAULT_ADDR: "{{ url }}", VAULT_CACERT: /etc/vault.d/ca.pem}
  tasks:
    - name: Make a CA
      delegate_to: localhost
      become: false
      run_once: true
      ansible.builtin.command:
        cmd: openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=company -keyout ca.key -out ca.pem
        chdir: "{{ here }}"
        creates: ca.pem

    - name: Make a certificate
      delegate_to: localhost
      become: false
      ansible.builtin.shell:
        cmd: |
          set -e
          printf 'subjectAltName=IP:{{ ansible_host }},IP:127.0.0.1\n' > {{ inventory_hostname }}.ext
          openssl req -newkey rsa:2048 -nodes -subj /CN={{ inventory_hostname }} \
            -keyout {{ inventory_hostname }}.key -out {{ inventory_hostname }}.csr
          openssl x509 -req -days 30 -CA ca.pem -CAkey ca.key \
            -set_serial {{ groups.vault.index(inventory_hostname) + 2 }} \
            -extfile {{ inventory_hostname }}.ext -in {{ inventory_hostname }}.csr -out {{ inventory_hostname }}.pem
        chdir: "{{ here }}"

    - name: Have an account
      ansible.builtin.user: {name: vault, system: true, home: /etc/vault.d, create_home: false, shell: /bin/false}

    - name: Have directories
      ansible.builtin.file: {path: "{{ item }}", state: directory, owner: vault, group: vault, mode: "0700"}
      loop: [/etc/vault.d, /opt/vault, /opt/vault/data]

    - name: Have certificates
      ansible.builtin.copy:
        {src: "{{ here }}/{{ item.from }}", dest: "/etc/vault.d/{{ item.to }}",
         owner: vault, group: vault, mode: "0600"}
      loop:
        - {from: ca.pem, to: ca.pem}
        - {from: "{{ inventory_hostname }}.pem", to: server.pem}
        - {from: "{{ inventory_hostname }}.key", to: server.key}

    - name: Have a configuration
      ansible.builtin.copy:
        dest: /etc/vault.d/vault.hcl
        owner: vault
        group: vault
        mode: "0600"
        content: |
          api_addr      = "{{ url }}"
          cluster_addr  = "https://{{ ansible_host }}:8201"
          disable_mlock = true
          storage "raft" {
            path    = "/opt/vault/data"
            node_id = "node/{{ groups.vault.index(inventory_hostname) }}"
          {% for host in groups.vault if host != inventory_hostname %}
            retry_join {
              leader_api_addr     = "https://{{ hostvars[host].ansible_host }}:8200"
              leader_ca_cert_file = "/etc/vault.d/ca.pem"
            }
          {% endfor %}
          }
          listener "tcp" {
            address       = "[::]:8200"
            tls_cert_file = "/etc/vault.d/server.pem"
            tls_key_file  = "/etc/vault.d/server.key"
          }

    - name: Have a unit
      ansible.builtin.copy:
        dest: /usr/lib/systemd/system/vault.service
        mode: "0644"
        content: |
          [Unit]
          Description=The company's secret store
          ConditionFileNotEmpty=/etc/vault.d/vault.hcl
          StartLimitIntervalSec=60
          StartLimitBurst=3

          [Service]
          Type=notify
          User=vault
          Group=vault
          ProtectSystem=full
          ProtectHome=read-only
          PrivateTmp=yes
          NoNewPrivileges=yes
          ExecStart=/usr/bin/vault server -config=/etc/vault.d/vault.hcl
          ExecReload=/bin/kill --signal HUP $MAINPID
          KillMode=process
          KillSignal=SIGINT
          Restart=on-failure
          RestartSec=5
          TimeoutStopSec=30
          LimitNOFILE=65536

          [Install]
          WantedBy=multi-user.target

    - name: Start it
      ansible.builtin.systemd_service: {name: vault, enabled: true, daemon_reload: true, state: started}

    - name: Initialise the first
      no_log: true
      run_once: true
      ansible.builtin.command: vault operator init -format=json
      register: made
      until: made.rc == 0
      retries: 20
      delay: 1

    - name: Keep what it printed
      no_log: true
      delegate_to: localhost
      become: false
      run_once: true
      ansible.builtin.copy: {content: "{{ made.stdout }}", dest: "{{ here }}/init.json", mode: "0600"}

    - name: Unseal them, one after another
      no_log: true
      throttle: 1
      ansible.builtin.command: "vault operator unseal {{ item }}"
      loop: "{{ (made.stdout | from_json).unseal_keys_b64[:3] }}"
      register: unsealed
      until: unsealed.rc == 0
      retries: 30
      delay: 1

    - name: Wait until all of them vote
      no_log: true
      run_once: true
      ansible.builtin.command: vault operator raft list-peers -format=json
      environment: {VAULT_TOKEN: "{{ (made.stdout | from_json).root_token }}"}
      register: peers
      until: peers.rc == 0 and (peers.stdout | from_json).data.config.servers | selectattr('voter') | length ==
        groups.vault | length
      retries: 60
      delay: 1
