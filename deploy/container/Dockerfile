# The image holds the binary, the C library and the public certificate authorities. It has no shell.
# Run deploy/release.sh first, and use its output directory as the build context:
#   docker build --platform linux/amd64 --tag strandline --file deploy/container/Dockerfile target/dist
FROM scratch
ARG TARGETARCH
LABEL org.opencontainers.image.title="Strandline" \
      org.opencontainers.image.description="A Kafka-compatible broker that is built around object storage" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY ${TARGETARCH}/image/ /
# A new volume takes its owner from this directory.
COPY --chown=10001:10001 ${TARGETARCH}/image-data/ /var/lib/
USER 10001:10001
WORKDIR /var/lib/strandline
VOLUME /var/lib/strandline
ENV PATH=/usr/bin
EXPOSE 9092 9644
ENTRYPOINT ["/usr/bin/strandline"]
CMD ["server", "--config", "/etc/strandline/server.properties"]
