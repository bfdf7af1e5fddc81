# The image for kubernetes.yaml. See docs/operating/cluster.md#kubernetes.
# The build context must contain exactly one file from `npm pack`.
FROM node:26-slim
WORKDIR /opt/conclave
COPY conclave-*.tgz conclave.tgz
RUN npm install --global --ignore-scripts --cache npm-cache ./conclave.tgz && rm -r npm-cache
# The base image's user `node`. Kubernetes can verify runAsNonRoot only for a number.
USER 1000
WORKDIR /home/node
ENTRYPOINT ["conclave"]
