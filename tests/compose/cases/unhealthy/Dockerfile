FROM busybox
HEALTHCHECK --interval=1h --retries=1 CMD exit 1
CMD ["sleep", "9999"]
