FROM busybox
RUN exit 3
CMD ["sleep", "9999"]
