# Keep timeInterval equal to the scrape interval of Prometheus, or graphs have gaps.
apiVersion: 1
datasources:
- name: Prometheus (Nomad)
  type: prometheus
  access: proxy
  url: http://localhost:9090
  jsonData:
    timeInterval: 15s
