"""A process_job as it was written for R2: pictures by a boto3 client of its own, by the keys of its message, and callbacks by itself.

The result is what stands behind the picture's head, turned round; "large" comes in parts, "late" waits for the file GATE.
"""
import io
import json
import os
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import boto3

# Nobody listens there: what is not led to the cluster fails.
s3 = boto3.client("s3", endpoint_url="https://127.0.0.1:9", region_name="auto", aws_access_key_id="of-r2", aws_secret_access_key="of-r2")
BUCKET, HEAD = "s3-storage", 33


def process_job(message):
    def one(item):
        told = {"idx": item["idx"]}
        try:
            picture = s3.get_object(Bucket=BUCKET, Key=item["input_key"])["Body"].read()[HEAD:]
            if picture.startswith(b"bad"):
                raise ValueError("cannot identify image file")
            if picture.startswith(b"late"):
                open("%s.waiting.%d" % (os.environ["GATE"], item["idx"]), "w").close()
                while not os.path.exists(os.environ["GATE"]):
                    time.sleep(0.02)
            if picture.startswith(b"large"):
                s3.upload_fileobj(io.BytesIO(picture[::-1]), BUCKET, item["output_key"], ExtraArgs={"ContentType": "image/png"})
            else:
                s3.put_object(Bucket=BUCKET, Key=item["output_key"], Body=picture[::-1], ContentType="image/png")
            s3.put_object(Bucket=BUCKET, Key=item["preview_key"], Body=b"small", ContentType="image/jpeg")
            told.update(status="completed", output_key=item["output_key"], preview_key=item["preview_key"])
        except Exception as error:
            told.update(status="failed", error="item %d: %s" % (item["idx"], error))
        call = urllib.request.Request(message["callback_url"], json.dumps(told).encode(), {
            "Content-Type": "application/json", "X-GPU-Callback-Secret": os.environ["GPU_CALLBACK_SECRET"],
            "X-Idempotency-Key": "%s-%d" % (message["job_id"], item["idx"])})
        try:
            urllib.request.urlopen(call, timeout=10).close()
        except OSError as error:
            print("WARNING: callback failed:", error)  # and the worker goes on

    with ThreadPoolExecutor(message["batch_concurrency"]) as pool:
        list(pool.map(one, message["items"]))
