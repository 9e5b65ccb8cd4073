FROM busybox
ENTRYPOINT ["false"]
CMD ["1"]
