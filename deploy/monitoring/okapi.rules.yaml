# Alert rules for Prometheus. The scrape job has okapi in its name. docs/operating/alerts.md says what to do for each alert.
#
# critical: the cluster does not work, or one more failure stops it. Wake somebody.
# warning: look at it today.
groups:
  - name: okapi-members
    rules:
      - alert: OkapiNoLeader
        expr: |
          (
            max by (job, namespace) (etcd_server_has_leader{job=~".*okapi.*"})
            or max by (job, namespace) (up{job=~".*okapi.*"})
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no leader"
          description: "No member of {{ $labels.job }} knows a leader. Writes fail, and so do reads that must be current."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapinoleader

      - alert: OkapiQuorumAtRisk
        expr: |
          okapi_voters_present{job=~".*okapi.*"} > 0
          and okapi_voters_present{job=~".*okapi.*"} <= floor(okapi_voters{job=~".*okapi.*"} / 2) + 1
          and okapi_voters{job=~".*okapi.*"} > 2
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "One more failure stops {{ $labels.job }}"
          description: "The leader, {{ $labels.instance }}, hears only {{ $value }} voting members, itself included. If it loses one more, {{ $labels.job }} takes no writes."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapiquorumatrisk

      - alert: OkapiMemberDown
        expr: up{job=~".*okapi.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "{{ $labels.instance }} of {{ $labels.job }} has not answered Prometheus for 5 minutes."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapimemberdown

      - alert: OkapiMemberWaits
        expr: okapi_serves_clients{job=~".*okapi.*"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} serves no clients"
          description: "{{ $labels.instance }} of {{ $labels.job }} runs, but has let no clients in for 10 minutes. Its log says what it waits for."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapimemberwaits

      - alert: OkapiMemberBehind
        expr: |
          etcd_server_proposals_applied_total{job=~".*okapi.*"}
          < on (job, namespace) group_left
          max by (job, namespace) (etcd_server_proposals_committed_total{job=~".*okapi.*"} offset 2m)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is behind"
          description: "{{ $labels.instance }} lacks writes that {{ $labels.job }} committed more than 2 minutes ago. Its clients read old data or wait."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapimemberbehind

      - alert: OkapiLeaderChanges
        expr: max by (job, namespace) (increase(etcd_server_leader_changes_seen_total{job=~".*okapi.*"}[15m])) >= 5
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} changes its leader often"
          description: "The leader of {{ $labels.job }} has changed {{ $value | printf \"%.0f\" }} times in 15 minutes. Clients wait during each change."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapileaderchanges

  - name: okapi-disk
    rules:
      - alert: OkapiDiskFull
        expr: max by (job, namespace) (okapi_disk_full{job=~".*okapi.*"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disks of {{ $labels.job }} are full"
          description: "Too few members of {{ $labels.job }} have free disk space, so writes that need space are refused."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapidiskfull

      - alert: OkapiDiskLow
        expr: okapi_disk_low{job=~".*okapi.*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full"
          description: "{{ $labels.instance }} of {{ $labels.job }} has less free disk space than its --disk-reserve."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapidisklow

      - alert: OkapiDiskSlow
        expr: |
          histogram_quantile(0.99, sum by (job, namespace, instance, le) (
            rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*okapi.*"}[5m])
          )) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "One in a hundred writes to the log of {{ $labels.instance }} takes {{ $value | humanizeDuration }} or more. Clients wait for the disk."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapidiskslow

  - name: okapi-data
    rules:
      - alert: OkapiQuotaReached
        expr: |
          label_replace(max by (job, namespace) (etcd_debugging_server_alarms{job=~".*okapi.*", alarm_type="NOSPACE"}) == 1, "data", "keys", "", "")
          or label_replace(max by (job, namespace) (
            okapi_tree_size_bytes{job=~".*okapi.*"} / (okapi_tree_quota_bytes{job=~".*okapi.*"} > 0)
          ) > 0.98, "data", "znodes", "", "")
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.data }} of {{ $labels.job }} have reached their quota"
          description: "{{ $labels.job }} refuses writes that need space for {{ $labels.data }}."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapiquotareached

      - alert: OkapiQuotaNear
        expr: |
          label_replace(max by (job, namespace) (
            etcd_mvcc_db_total_size_in_bytes{job=~".*okapi.*"} / (etcd_server_quota_backend_bytes{job=~".*okapi.*"} > 0)
          ) > 0.9, "data", "keys", "", "")
          or label_replace(max by (job, namespace) (
            okapi_tree_size_bytes{job=~".*okapi.*"} / (okapi_tree_quota_bytes{job=~".*okapi.*"} > 0)
          ) > 0.9, "data", "znodes", "", "")
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.data }} of {{ $labels.job }} are near their quota"
          description: "The {{ $labels.data }} of {{ $labels.job }} take {{ $value | humanizePercentage }} of their quota. Above it, writes that need space are refused."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapiquotanear

      - alert: OkapiDataDiffers
        expr: max by (job, namespace) (etcd_debugging_server_alarms{job=~".*okapi.*", alarm_type="CORRUPT"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "The members of {{ $labels.job }} have different data"
          description: "Members of {{ $labels.job }} have different data, and no version has a majority. Writes of etcd clients are refused."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapidatadiffers

      - alert: OkapiDataCorrupt
        expr: okapi_state_corrupt{job=~".*okapi.*"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has corrupt data"
          description: "The data in the memory of {{ $labels.instance }} are corrupt. It writes no snapshots."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapidatacorrupt

      - alert: OkapiDataReloaded
        expr: increase(okapi_state_reloads_total{job=~".*okapi.*"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} had wrong data"
          description: "The data of {{ $labels.instance }} differed from that of the majority. It has fetched theirs. Its memory or disk may be failing."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapidatareloaded

      # A new leader counts its lag from 0, and looks well at first. The window of 5 minutes keeps the alert through that.
      - alert: OkapiBackupFailing
        expr: |
          max_over_time((
            max by (job, namespace) (okapi_backup_enabled{job=~".*okapi.*"}) == 1
            unless on (job, namespace) (
              okapi_backup_lag_seconds{job=~".*okapi.*"} >= 0
              and okapi_backup_lag_seconds{job=~".*okapi.*"} <= 60
              and okapi_backup_problem{job=~".*okapi.*"} == 0
            )
          )[5m:1m])
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The backups of {{ $labels.job }} fail or are late"
          description: "Members of {{ $labels.job }} have --backup-to, but the backups there fail, are more than a minute behind, or no member makes them. `okapi status` says why."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapibackupfailing

      # A new leader does not know of the failed test. So only a test that passes ends the alert.
      - alert: OkapiBackupTestFailed
        expr: |
          max by (job, namespace) (max_over_time(okapi_backup_verify_failed{job=~".*okapi.*"}[1d])) == 1
          and max by (job, namespace) (max_over_time(okapi_backup_enabled{job=~".*okapi.*"}[5m])) == 1
          unless max by (job, namespace) (max_over_time(okapi_backup_verified_timestamp_seconds{job=~".*okapi.*"}[1d])) > time() - 86400
        labels:
          severity: warning
        annotations:
          summary: "The backups of {{ $labels.job }} have failed their test"
          description: "The leader of {{ $labels.job }} could not restore the newest backup, or got wrong data. `okapi status` says why."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapibackuptestfailed

      - alert: OkapiBackupTestLate
        expr: |
          max by (job, namespace) (max_over_time(okapi_backup_enabled{job=~".*okapi.*"}[5m])) == 1
          unless max by (job, namespace) (max_over_time(okapi_backup_verified_timestamp_seconds{job=~".*okapi.*"}[26h])) > time() - 26 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The daily test of the backups of {{ $labels.job }} is late"
          description: "The backups of {{ $labels.job }} have passed no test in 26 hours. It is not known whether they can be restored."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapibackuptestlate

      - alert: OkapiBackupOld
        expr: |
          time() - max by (job, namespace) (
            max_over_time(okapi_last_backup_timestamp_seconds{job=~".*okapi.*"}[14d]) > 0
          ) > 2 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The last backup of {{ $labels.job }} is old"
          description: "The last backup of {{ $labels.job }} was made {{ $value | humanizeDuration }} ago."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapibackupold

  - name: okapi-clients
    rules:
      - alert: OkapiFollowBehind
        expr: okapi_follow_problem{job=~".*okapi.*"} == 1 or okapi_follow_lag_seconds{job=~".*okapi.*"} > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} gets no changes from the ZooKeeper or etcd that it follows"
          description: "Clients of okapi read old data and cannot write. `okapi follow status` says why."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapifollowbehind

      - alert: OkapiFollowDiffers
        expr: max by (job, namespace) (okapi_follow_differs{job=~".*okapi.*"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Some znodes are not as they are in the ZooKeeper that okapi follows"
          description: "`okapi follow status` says since which transaction. Do not take over before it says equal."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapifollowdiffers

      - alert: OkapiReplacedZooKeeperRuns
        expr: max by (job, namespace) (okapi_replaced_zookeeper_runs{job=~".*okapi.*"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "The ZooKeeper that okapi has replaced runs, and may have clients"
          description: "Clients that write there write to old data, and okapi does not get these changes."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapireplacedzookeeperruns

      - alert: OkapiReplacedEtcdRuns
        expr: max by (job, namespace) (okapi_replaced_etcd_runs{job=~".*okapi.*"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "Clients write to the etcd that okapi has replaced"
          description: "okapi does not get these changes."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapireplacedetcdruns

      - alert: OkapiRequestsSlow
        expr: |
          label_replace(histogram_quantile(0.99, sum by (job, namespace, instance, le) (
            rate(grpc_server_handling_seconds_bucket{job=~".*okapi.*", grpc_service="etcdserverpb.KV", grpc_method!="Compact"}[5m])
          )), "clients", "etcd", "", "") > 0.5
          or label_replace(histogram_quantile(0.99, sum by (job, namespace, instance, le) (
            rate(okapi_zookeeper_request_duration_seconds_bucket{job=~".*okapi.*"}[5m])
          )), "clients", "ZooKeeper", "", "") > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} answers {{ $labels.clients }} clients slowly"
          description: "One in a hundred requests of {{ $labels.clients }} clients to {{ $labels.instance }} takes {{ $value | humanizeDuration }} or more."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapirequestsslow

      - alert: OkapiClientsRefused
        expr: |
          sum by (job, namespace, instance, protocol, cause) (
            increase(okapi_clients_refused_total{job=~".*okapi.*", cause!~"malformed|not-whitelisted"}[10m])
          ) > 20
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $labels.protocol }} clients"
          description: "{{ $labels.instance }} has refused {{ $value | printf \"%.0f\" }} {{ $labels.protocol }} clients in 10 minutes ({{ $labels.cause }})."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapiclientsrefused

      - alert: OkapiLimitNear
        expr: |
          okapi_limit_used{job=~".*okapi.*"} / okapi_limit_max{job=~".*okapi.*"} > 0.9
          or label_replace(process_open_fds{job=~".*okapi.*"} / process_max_fds{job=~".*okapi.*"}, "flag", "open files", "", "") > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is near a limit ({{ $labels.flag }})"
          description: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of the limit {{ $labels.flag }}. Above it, clients are refused."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapilimitnear

      - alert: OkapiCertificateExpires
        expr: okapi_certificate_expiry_timestamp_seconds{job=~".*okapi.*"} - time() < 7 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires soon"
          description: "The certificate that {{ $labels.instance }} shows to {{ $labels.port }} expires in {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapicertificateexpires

      - alert: OkapiCertificateExpired
        expr: okapi_certificate_expiry_timestamp_seconds{job=~".*okapi.*"} - time() < 86400
        labels:
          severity: critical
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires today"
          description: "The certificate that {{ $labels.instance }} shows to {{ $labels.port }} expires within a day, or has expired. Then nobody who checks it connects."
          runbook_url: https://github.com/okapi-kv/okapi/blob/main/docs/operating/alerts.md#okapicertificateexpired
