"""bucket.py CERTIFICATE REGION: serves the S3 mock at https://127.0.0.1 until it is killed. Prints its credentials as variables."""
import os
import signal
import ssl
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../e2e/backup"))
import s3  # noqa: E402

certificate, s3.REGION = sys.argv[1:]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(f"{certificate}.crt", f"{certificate}.key")
s3.Front(s3.Mock(), port=443, tls=tls)
print(f"AWS_ACCESS_KEY_ID={s3.KEY} AWS_SECRET_ACCESS_KEY={s3.SECRET}", flush=True)
signal.pause()
