"""Reports that request the next lease, prefetching and background uploads, against the stand-in cluster."""
import errno
import math
import os
import signal
import threading
import types
import unittest
from unittest import mock

import stoker_worker as sdk
import test_job_shapes as shapes
import test_stoker_worker as base


class NextQueue(base.Queue):
    """A queue that supports `next`, counts attempts, and records which outputs exist at each report."""

    def __init__(self, items, **options):
        super().__init__(items, **options)
        self.reports, self.stored_at_report = [], {}

    def _post(self, parts, path, body, host):
        if parts[-1] != "results":
            return super()._post(parts, path, body, host)
        self.reports.append(body)
        status, receipt = super()._post(parts, path, body, host)
        for result in body["results"]:
            self.stored_at_report[result["idx"]] = self.objects.get("/photos/out/%d.png" % result["idx"])
        if status == 200 and "next" in body:
            receipt["next"] = self._grant(body["next"], host)
        return status, receipt

    def _grant(self, body, host):
        message = super()._grant(body, host)
        if message:
            message["attempt"] = 1 + len(self.items[message["items"][0]["idx"]]["causes"])
        return message

    def statuses(self):
        return [item["status"] for item in self.items]

    def lease_of(self, idx):
        return self.leases[self.items[idx]["lease"]]


def warm():
    return ["interior"]


def copy(ctx):
    ctx.upload_output(ctx.download())


def die_at_item_1(ctx):
    """Runs in a GPU process, which the test kills."""
    if ctx.idx == 1 and ctx.attempt == 1:
        ctx.progress(stage=str(os.getpid()))
        threading.Event().wait(base.LIMIT)
    copy(ctx)


class NextTest(base.Case):
    start, end = base.ThreadTest.start, base.ThreadTest.end

    def run_all(self, queue, trouble=lambda path: None):
        worker = self.start(queue, lambda ctx: copy(ctx), trouble)
        queue.wait_for(lambda q: q.finals() == len(q.items))
        self.end(worker)
        self.assertEqual([(item["status"], item["attempts"]) for item in queue.items], [("done", 1)] * len(queue.items))

    def test_reports_fetch_the_next_item(self):
        queue = NextQueue(3)
        self.run_all(queue)
        self.assertEqual([poll["poll_id"] in queue.grants for poll in queue.polls].count(True), 1)

    def test_a_lost_response_returns_the_same_lease(self):
        queue, troubles = NextQueue(2), iter(["after"])
        self.run_all(queue, lambda path: next(troubles, None) if path.endswith("results") else None)
        self.assertEqual(queue.reports[0], queue.reports[1])
        self.assertEqual(len(queue.leases), 2)

    def test_a_rejected_next_does_not_fail_the_item(self):
        class Rejecting(NextQueue):
            def _results(self, name, lease, body):
                return (400, "VALIDATION_FAILED") if "next" in body else super()._results(name, lease, body)

        self.run_all(Rejecting(2))

    def test_a_lease_that_arrives_during_shutdown_is_released(self):
        queue = NextQueue(2)

        def stop_during_report(path):
            if path.endswith("results"):
                worker.stop()
                worker.draining.wait(base.LIMIT)

        worker = self.start(queue, lambda ctx: copy(ctx), stop_during_report)
        worker.thread.join(base.LIMIT)
        self.assertEqual((queue.statuses(), queue.releases), (["done", "ready"], [("drain", [1], None)]))


class PipelineTest(base.Case):
    """Item 0 gives the worker a forecast. Item 1 then blocks in the model until the test sets `finish`."""

    end = base.ThreadTest.end

    def setUp(self):
        super().setUp()
        self.patch(sdk._Pipeline, "lead_s", lambda _: 2.0 * base.LIMIT)  # so that no test depends on timing
        self.finish, self.store = threading.Event(), threading.Event()
        self.addCleanup(self.finish.set)
        self.addCleanup(self.store.set)
        self.started, self.downloads = [], []

    def patch(self, target, name, value):
        patcher = mock.patch.object(target, name, value)
        patcher.start()
        self.addCleanup(patcher.stop)

    def block_uploads(self):
        put = base.Node.do_PUT
        self.patch(base.Node, "do_PUT", lambda node: self.store.wait(base.LIMIT) and put(node))

    def model(self, ctx):
        self.started.append(ctx.idx)
        if ctx.idx == 1:
            self.finish.wait(base.LIMIT)
        copy(ctx)

    def start(self, queue, handler=None, **options):
        def count_downloads(path):
            if path == "GET":
                self.downloads.append(path)

        return base.ThreadTest.start(self, queue, handler or (lambda ctx: self.model(ctx)), count_downloads,
                                     pipeline=True, setup=warm, cancel_s=base.LIMIT, **options)

    def start_and_prefetch(self, queue, **options):
        worker = self.start(queue, **options)
        self.until(lambda: self.started == [0, 1] and len(self.downloads) >= 2 and queue.statuses()[2] == "leased")
        return worker

    def finish_all(self, queue, worker):
        self.finish.set()
        self.store.set()
        queue.wait_for(lambda q: q.finals() == len(q.items))
        self.end(worker)
        self.assertEqual([name for _, _, names in os.walk(self.spool) for name in names], ["lock"])

    def test_transfers_overlap_the_model_and_reports_follow_the_uploads(self):
        self.block_uploads()
        queue = NextQueue(3)
        worker = self.start_and_prefetch(queue)
        self.assertEqual(queue.statuses(), ["leased"] * 3)
        self.store.set()
        queue.wait_for(lambda q: q.statuses() == ["done", "leased", "leased"])
        self.finish_all(queue, worker)
        self.assertEqual(queue.stored_at_report, {idx: b"\xff\xd8 picture %d" % idx for idx in range(3)})
        self.assertEqual(len(self.downloads), 3)

    def test_prefetching_is_bounded_and_does_not_wait_for_work(self):
        queue = NextQueue(10)
        worker = self.start_and_prefetch(queue)
        queue.wait_for(lambda q: q.finals() == 1 and q.statuses().count("leased") == 1 + sdk.MAX_PREFETCHED)
        # Item 1 arrives by a poll or with the report of item 0, whichever is sent first.
        for_idle_slot = {poll_id for poll_id, grant in queue.grants.items() if grant["items"][0]["idx"] < 2}
        prefetches = [poll for poll in queue.polls if poll["poll_id"] not in for_idle_slot]
        self.assertEqual([poll["wait_s"] for poll in prefetches], [0] * sdk.MAX_PREFETCHED)
        self.finish_all(queue, worker)

    def test_a_prefetched_lease_is_renewed_late(self):
        queue = NextQueue(3, first=3 * base.LIMIT, ttl=3 * base.LIMIT)
        worker = self.start_and_prefetch(queue)
        queue.wait_for(lambda q: q.lease_of(1)["beats"])
        self.assertEqual(queue.lease_of(2)["beats"], 0)  # so a crash now would not cost it an attempt
        self.finish_all(queue, worker)

    def test_a_prefetched_lease_is_renewed_before_it_expires(self):
        queue = NextQueue(3)
        worker = self.start_and_prefetch(queue)
        queue.wait_for(lambda q: q.lease_of(2)["beats"])
        self.finish_all(queue, worker)

    def test_an_item_that_waits_too_long_is_released(self):
        self.patch(sdk, "OVERRUN_S", -2.0 * base.LIMIT)
        queue = NextQueue(3)
        worker = self.start(queue)
        queue.wait_for(lambda q: ("preempted", [2], None) in q.releases)
        self.finish_all(queue, worker)
        self.assertEqual(queue.causes(), [[], [], []])

    def test_shutdown_and_drain_release_prefetched_items_at_once(self):
        for directive in ("exit", "drain"):
            with self.subTest(directive):
                self.finish.clear()
                self.started, self.downloads, queue = [], [], NextQueue(3)
                worker = self.start_and_prefetch(queue, grace_s=base.LIMIT)
                queue.direct(directive)
                queue.wait_for(lambda q: q.releases == [("drain", [2], None)])
                self.finish.set()
                queue.wait_for(lambda q: q.finals() == 2)
                self.end(worker)
                self.assertEqual(queue.statuses(), ["done", "done", "ready"])

    def test_a_canceled_job_does_not_start_its_prefetched_items(self):
        queue = NextQueue(3)
        worker = self.start_and_prefetch(queue)
        queue.cancel(1, 2)
        queue.wait_for(lambda q: q.releases)
        self.finish_all(queue, worker)
        self.assertEqual(self.started, [0, 1])

    def test_a_lease_that_is_lost_during_the_upload_is_not_counted(self):
        self.block_uploads()
        queue = NextQueue(3)
        worker = self.start_and_prefetch(queue)
        queue.take_away("l1")
        self.finish_all(queue, worker)
        self.assertEqual([(item["status"], item["counted"]) for item in queue.items], [("done", 1)] * 3)
        self.assertEqual(self.started.count(0), 2)

    def test_a_killed_gpu_process_costs_only_its_own_item_an_attempt(self):
        self.block_uploads()
        queue = NextQueue(3)
        worker = self.start(queue, die_at_item_1)
        queue.wait_for(lambda q: q.progress and q.statuses() == ["leased"] * 3)
        self.until(lambda: len(self.downloads) == 2)  # of items 0 and 2, so the supervisor has the last lease
        os.kill(int(queue.progress[0]["stage"]), signal.SIGKILL)
        queue.wait_for(lambda q: ("preempted", [2], None) in q.releases)
        self.finish_all(queue, worker)
        self.assertEqual((queue.statuses(), queue.causes()), (["done"] * 3, [[], ["oom"], []]))
        self.assertEqual(queue.items[0]["attempts"], 1)

    def test_a_retry_uploads_in_its_handler(self):
        queue, seen = NextQueue(1), []
        queue.items[0]["causes"].append("lost")
        self.finish_all(queue, self.start(queue, lambda ctx: (copy(ctx), seen.append("/photos/out/0.png" in queue.objects))))
        self.assertEqual(seen, [True])

    def test_the_handler_may_reuse_its_buffers_and_files(self):
        def reuse(ctx):
            buffer = bytearray(b"first")
            ctx.upload_output(buffer)
            buffer[:] = b"final"
            ctx.upload_output(buffer)
            buffer[:] = b"other"
            ctx.download(self.path("preview"))
            ctx.upload_preview(self.path("preview"))
            os.remove(self.path("preview"))

        queue = NextQueue(1)
        self.finish_all(queue, self.start(queue, reuse))
        self.assertEqual(queue.objects["/photos/out/0.png"], b"final")
        self.assertEqual(queue.objects["/photos/pre/0.jpg"], b"\xff\xd8 picture 0")

    def test_a_failed_upload_fails_the_item(self):
        for status, code, causes in ((400, "EntityTooLarge", ["bad_input"]), (403, "AccessDenied", ["transient"] * 3)):
            with self.subTest(code), mock.patch.object(base.Node, "do_PUT", shapes.s3_error(status, code)):
                queue = NextQueue(1)
                self.finish_all(queue, self.start(queue))
                self.assertEqual((queue.statuses(), queue.causes()), (["failed"], [causes]))

    def test_a_full_disk_moves_the_transfers_to_the_handler(self):
        self.patch(sdk._Staging, "_new_path", mock.Mock(side_effect=OSError(errno.ENOSPC, "no space left")))
        queue = NextQueue(3)
        worker = self.start(queue)
        queue.wait_for(lambda q: q.statuses()[2] == "leased")
        self.finish_all(queue, worker)
        self.assertEqual(queue.stored_at_report, {idx: b"\xff\xd8 picture %d" % idx for idx in range(3)})


class ForecastTest(unittest.TestCase):
    """When the next item is leased. The running item started at time 100, and a fetch takes 0.25 s."""

    LEAD_S = 0.375

    def task(self, preset="interior", attempt=1):
        message = {"lease_id": "l1", "job_id": "j_1", "preset": preset, "attempt": attempt, "items": [{"idx": 0}]}
        return sdk._Task(sdk._Lease(message), message["items"][0])

    def pipeline(self, model_s, running=None):
        slot = types.SimpleNamespace(ready=True, loaded={"interior"}, task=running or self.task())
        pipeline = sdk._Pipeline(None, None, "", [slot])
        self.addCleanup(pipeline.close)
        measured = self.task()
        for task in (measured, slot.task):
            pipeline.start(task, slot)
        pipeline.note_busy_time(measured, model_s)
        slot.task.began = 100.0
        return pipeline

    def test_a_slow_model_prefetches_near_its_end(self):
        pipeline = self.pipeline(30.0)
        self.assertEqual(pipeline.prefetch_at([], 101.0), 130.0 - self.LEAD_S)
        self.assertEqual(pipeline.prefetch_at([self.task()], 129.9), 160.0 - self.LEAD_S)

    def test_a_fast_model_prefetches_several_items(self):
        pipeline = self.pipeline(0.125)
        due = [pipeline.prefetch_at([self.task()] * waiting, 100.0) for waiting in range(4)]
        self.assertEqual(due, [99.75, 99.875, 100.0, math.inf])

    def test_nothing_is_prefetched_behind_an_unpredictable_item(self):
        for why, at in {
            "overdue": self.pipeline(1.0).prefetch_at([], 101.5),
            "loading a model": self.pipeline(1.0, self.task("cold")).prefetch_at([], 100.9),
            "unknown preset waits": self.pipeline(1.0).prefetch_at([self.task("cold")], 100.9),
            "retry runs": self.pipeline(1.0, self.task(attempt=2)).prefetch_at([], 100.9),
            "retry waits": self.pipeline(1.0).prefetch_at([self.task(attempt=2)], 100.9),
        }.items():
            self.assertEqual(at, math.inf, why)

    def test_nothing_is_leased_while_a_retry_waits(self):
        pipeline = self.pipeline(1.0)
        self.assertTrue(pipeline.may_lease([self.task()]))
        self.assertFalse(pipeline.may_lease([self.task(), self.task(attempt=2)]))

    def test_uploads_hold_back_a_retry_first_and_then_every_item(self):
        pipeline = self.pipeline(1.0)
        pipeline.upload(self.task(), {})
        self.assertTrue(pipeline.may_start(self.task(), 100.0))
        self.assertFalse(pipeline.may_start(self.task(attempt=2), 100.0))
        for _ in range(sdk.MAX_UPLOADING - 1):
            pipeline.upload(self.task(), {})
        self.assertFalse(pipeline.may_start(self.task(), 100.0))
        self.assertEqual(pipeline.prefetch_at([], 100.9), math.inf)


if __name__ == "__main__":
    unittest.main()
