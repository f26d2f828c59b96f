"""The S3 servers that a measurement can choose with `--store`."""

from minio import MinIO
from seaweed import SeaweedFS

STORES = {"seaweedfs": SeaweedFS, "minio": MinIO}
