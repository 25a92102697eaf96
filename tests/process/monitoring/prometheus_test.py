"""Debian's Prometheus with our metrics, our alerts and our dashboard."""

import json
import os
import re
import subprocess
import urllib.parse
import urllib.request

import claims
import etcd_api
import node
import tls_cluster

OPS = os.path.join(node.RUNFILES, "deploy/monitoring")


class PrometheusTest(tls_cluster.TlsTest):
    def check(self, *words, **options):
        done = subprocess.run(["promtool", "check", *words], capture_output=True, text=True, timeout=node.DEADLINE, **options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def start_prometheus(self, targets):
        """Returns the address of a Prometheus that looks once a second, and does not wait before it raises an alert."""
        with open(os.path.join(OPS, "alerts.yml")) as rules, open(os.path.join(self.directory, "alerts.yml"), "w") as hasty:
            hasty.write(re.sub(r"for: \w+", "for: 0s", rules.read()))
        config = os.path.join(self.directory, "prometheus.yml")
        with open(config, "w") as file:
            json.dump({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["alerts.yml"],
                       "scrape_configs": [{"job_name": "troupe", "static_configs": [{"targets": targets}]}]}, file)
        self.check("config", config)
        address = node.lasting_address()
        log = open(os.path.join(self.directory, "prometheus.log"), "wb")
        self.addCleanup(log.close)
        process = subprocess.Popen(
            ["prometheus", "--config.file=" + config, "--web.listen-address=" + address,
             "--storage.tsdb.path=" + os.path.join(self.directory, "prometheus")], stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return address

    def test_the_alerts_about_durable_types_sum_over_the_nodes(self):
        values = {  # on n1 and n2
            ("backlog", "down"): (2, 3), ("hosts", "down"): (0, 0), ("backlog", "up"): (4, 0), ("hosts", "up"): (0, 1),
            ("backlog", "idle"): (0, 0), ("stored_dead_letters", "up"): (1, 1), ("suspended_actors", "up"): (0, 1),
            ("blocked_inboxes", "up"): (1, 0), ("unschedulable_reminders", "up"): (0, 1),
            ("stalled_workers", "up"): (0, 1), ("retrying_messages", "up"): (0, 1), ("retrying_messages", "idle"): (0, 0),
        }
        series = [{"series": f'troupe_virtual_{name}{{type="{kind}",instance="n{i}"}}', "values": f"{value}+0x30"}
                  for (name, kind), pair in values.items() for i, value in enumerate(pair, start=1)]
        firing = [{"labels": f'{{alertname="{alert}",type="{kind}"}}', "value": 1} for alert, kind in (
            ("TroupeBacklogWithoutWorker", "down"), ("TroupeDeadLettersStored", "up"), ("TroupeActorsSuspended", "up"),
            ("TroupeInboxesBlocked", "up"), ("TroupeRemindersUnschedulable", "up"), ("TroupeWorkerStalled", "up"),
            ("TroupeMessagesRetrying", "up"))]
        self.assert_firing(series, "type", firing)

    def test_every_failed_run_alerts_including_the_first_of_a_new_workflow(self):
        failed = {"well": "0x30", "first": "0x15 1x15", "again": "3x15 4x15", "new": "_x15 1x15", "unused": "_x15 0x15",
                  "restarted": "7x15 1x15", "long-ago": "0x3 1x27", "not-scraped": "2x3 stale _x8 2x18"}
        values = {(kind, "failed"): each for kind, each in failed.items()}
        values |= {("well", "completed"): "0+9x30", ("well", "cancelled"): "_x15 1+1x15"}
        series = [{"series": f'troupe_workflow_ended_runs_total{{type="{kind}",status="{status}"}}', "values": each}
                  for (kind, status), each in values.items()]
        firing = [{"labels": f'{{alertname="TroupeWorkflowRunsFailed",type="{kind}"}}', "value": 1}
                  for kind in ("first", "again", "new", "restarted")]
        self.assert_firing(series, "type", firing)

    def test_a_consumer_alerts_before_and_after_a_loss(self):
        values = {"well": (0, 0), "slow": (1, 0), "late": (0, 151)}
        series = [{"series": f'troupe_topic_consumer_{name}{{consumer="{consumer}"}}', "values": f"{value}+0x30"}
                  for consumer, pair in values.items()
                  for name, value in zip(("near_retention", "lost_messages"), pair, strict=True)]
        firing = [{"labels": f'{{alertname="TroupeConsumer{alert}",consumer="{consumer}"}}', "value": 1}
                  for alert, consumer in (("NearRetention", "slow"), ("LostMessages", "late"))]
        self.assert_firing(series, "consumer", firing)

    def test_one_cluster_hides_no_alert_of_another(self):
        values = {"raft_leaders": (0, 64), "shards": (64, 64), "virtual_backlog": (5, 0), "virtual_hosts": (0, 1)}
        series = [{"series": f'troupe_{name}{{job="{job}"}}', "values": f"{value}+0x30"}
                  for name, pair in values.items()
                  for job, value in zip(("troupe", "troupe-staging"), pair, strict=True)]
        firing = [{"labels": f'{{alertname="{alert}",job="troupe"}}', "value": 1}
                  for alert in ("TroupeShardsWithoutLeader", "TroupeBacklogWithoutWorker")]
        self.assert_firing(series, "job", firing)
        without_job = r"\b(sum|max|min|avg|count) ?(\(|by \((?!job))"
        self.assertNotRegex(node.read_text(os.path.join(OPS, "alerts.yml")), without_job)

    def test_what_expires_or_fills_up_raises_an_alert(self):
        alerts = {"client certificates": "TroupeClientCredentialsExpiring", "tokens": "TroupeClientCredentialsExpiring",
                  "file descriptors limit": "TroupeNearLimit", "access policy limit": "TroupeNearLimit"}
        series = [{"series": f'troupe_warning_active{{subject="{subject}"}}', "values": "1+0x800"}
                  for subject in (*alerts, "TLS mode")]
        firing = [{"labels": f'{{alertname="{alert}",subject="{subject}"}}', "value": 1}
                  for subject, alert in alerts.items()]
        self.assert_firing(series, "subject", firing, after="13h")

    def test_the_alert_about_the_size_of_backups_sums_over_the_nodes(self):
        series = [{"series": f'troupe_backup_limited_bytes{{job="{job}",instance="n{i}"}}',
                   "values": f"{gib << 30}+0x30"}
                  for job, gib in {"well": 29, "near": 30}.items() for i in range(3)]
        self.assert_firing(series, "job", [{"labels": '{alertname="TroupeBackupNearLimit",job="near"}', "value": 1}])

    def test_only_a_continuous_backup_alerts_when_it_is_late(self):
        ages = {"well": "5x30", "stopped": "0+60x30", "hourly": "0+60x30", "single": "0+60x30"}
        series = [{"series": f'troupe_backup_age_seconds{{job="{job}",instance="n1"}}', "values": values}
                  for job, values in ages.items()]
        # A shard that has missed the newest point is no cause for alarm.
        series.append({"series": 'troupe_backup_age_seconds{job="well",instance="n2"}', "values": "0+60x30"})
        series += [{"series": f'troupe_backup_interval_seconds{{job="{job}",instance="n1"}}', "values": f"{every}x30"}
                   for job, every in {"well": 10, "stopped": 10, "hourly": 3600}.items()]
        self.assert_firing(series, "job", [{"labels": '{alertname="TroupeBackupLate",job="stopped"}', "value": 1}])

    def test_work_that_waits_for_space_and_paced_writes_name_the_node(self):
        values = {'placement_missing_bytes{member="n3",work="move"}': "5000000+0x30",
                  'raft_paced_follower{member="n2"}': "1+0x30", 'raft_paced_follower{member="n1"}': "_x15 1+0x15"}
        series = [{"series": "troupe_" + name, "values": each} for name, each in values.items()]
        firing = [{"labels": f'{{alertname="Troupe{alert}",member="{member}"}}', "value": 1}
                  for alert, member in (("WorkWaitsForSpace", "n3"), ("WritesPaced", "n2"))]
        self.assert_firing(series, "member", firing)

    def test_etcds_api_alerts_on_errors_latency_and_quotas_but_not_on_waiting(self):
        values = {
            'etcd_requests_total{job="failing",method="Range",code="OK"}': "0+100000x30",
            'etcd_requests_total{job="failing",method="Put",code="RESOURCE_EXHAUSTED"}': "0+37x30",
            'etcd_requests_total{job="well",method="Lock",code="DEADLINE_EXCEEDED"}': "0+9x30",
            'etcd_requests_total{job="well",method="Leader",code="UNKNOWN"}': "0+9x30",
            'etcd_request_seconds_bucket{job="slow",method="Txn",le="0.5"}': "0+0x30",
            'etcd_request_seconds_bucket{job="slow",method="Txn",le="+Inf"}': "0+9x30",
        }
        for job, size in {"well": 79, "near": 81, "full": 100}.items():
            values[f'keyspace_bytes{{job="{job}"}}'] = f"{size}+0x30"
            values[f'keyspace_quota_bytes{{job="{job}"}}'] = "100+0x30"
        firing = [{"labels": f'{{alertname="Troupe{alert}",job="{job}"}}', "value": 1} for alert, job in (
            ("EtcdCallsFail", "failing"), ("EtcdWritesSlow", "slow"), ("KeyspaceNearQuota", "near"),
            ("KeyspaceNearQuota", "full"), ("KeyspaceFull", "full"))]
        series = [{"series": "troupe_" + name, "values": each} for name, each in values.items()]
        self.assert_firing(series, "job", firing)

    def assert_firing(self, series, label, firing, after="20m"):
        check = {"expr": f'count by (alertname, {label}) (ALERTS{{alertstate="firing"}})', "eval_time": after,
                 "exp_samples": firing}
        path = os.path.join(self.directory, "alerts_test.yml")
        with open(path, "w") as file:
            json.dump({"rule_files": [os.path.join(OPS, "alerts.yml")],
                       "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [check]}]}, file)
        command = ["promtool", "test", "rules", path]
        done = subprocess.run(command, capture_output=True, text=True, timeout=node.DEADLINE)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_it_takes_our_metrics_and_an_alert_fires_when_a_node_is_killed(self):
        nodes = self.start_tls_cluster("--shards=64", "--metrics-listen=127.0.0.1:0", etcd_api.LISTEN)
        etcd_api.connect(self, nodes[0], "admin").Put(key=b"a")
        self.admin(nodes[0], "-c", "topic create log; topic read log --consumer=c")  # for the dashboard's lag
        targets = [re.search(r"^ +metrics +http://(\S+)/metrics$", each.output(), re.MULTILINE).group(1) for each in nodes]
        with urllib.request.urlopen("http://%s/metrics" % targets[0], timeout=node.DEADLINE) as page:
            self.check("metrics", input=page.read().decode())
        self.check("rules", os.path.join(OPS, "alerts.yml"))
        address = self.start_prometheus(targets)

        def ask(path, **query):
            try:
                with urllib.request.urlopen("http://%s/api/v1/%s?%s" % (address, path, urllib.parse.urlencode(query))) as answer:
                    return json.load(answer)["data"]
            except OSError:
                return None

        def value(query):
            found = (ask("query", query=query) or {}).get("result")
            return float(found[0]["value"][1]) if found else None

        def firing():
            return {alert["labels"]["alertname"] for alert in (ask("alerts") or {"alerts": []})["alerts"]
                    if alert["state"] == "firing"}

        node.wait_until("all three are scraped", lambda: value("sum(up)") == 3 and value("sum(troupe_raft_leaders)") == 64)
        node.wait_until("all is quiet", lambda: firing() <= {"TroupeDiskLow", "TroupeVolumeNearReserve"})  # this machine's
        with open(self.cert_file("n2.crt"), "w") as certificate:
            certificate.write("not a certificate")
        node.wait_until("the failed reload is noticed", lambda: "TroupeTlsReloadFailed" in firing())
        nodes[2].kill()
        node.wait_until("the alert fires", lambda: "TroupeNodeDown" in firing())
        node.wait_until("the others miss it, too", lambda: "TroupeMembersMissing" in firing())
        node.wait_until("the shards lack a replica", lambda: "TroupeUnderReplicated" in firing())
        # Each curve of the dashboard is one that Prometheus can draw.
        with open(os.path.join(OPS, "grafana.json")) as file:
            queries = [target["expr"] for panel in json.load(file)["panels"] for target in panel.get("targets", [])]
        self.assertGreater(len(queries), 20)
        for query in queries:
            self.assertIsNotNone(ask("query", query=query.replace("$__rate_interval", "1m")), query)
            # Dead letters are told apart by their reasons, and there may be none yet.
            for name in set(re.findall(r"(?:troupe|process)_\w+", query)) - {"troupe_actor_dead_letters_total"}:
                node.wait_until(f"{name} of the dashboard is there", lambda name=name: value(f"count({name})"))


if __name__ == "__main__":
    claims.main()
