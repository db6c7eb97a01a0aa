apiVersion: example.com/v1
kind: Database
metadata:
  name: shop
spec:
  shards: 2
