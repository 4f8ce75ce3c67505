# Tells Argo CD when a BindProxy is healthy:
#   kubectl -n argocd patch configmap argocd-cm --patch-file health.yaml
# Also set ServerSideDiff=true, because the API server adds defaults to the spec.
data:
  resource.customizations.health.bindproxy.io_BindProxy: |
    local health = {status = "Progressing", message = "not reconciled yet"}
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then return health end
    -- A directory outage does not affect Ready. The pods still use a server that reports one of these reasons.
    local used = {HeldByClients = true, DatabaseUnavailable = true, EntriesMissing = true, LoginsFail = true}
    local down = 0
    for _, upstream in ipairs(status.upstreams or {}) do
      if upstream.healthyPods == 0 and not used[upstream.reason] then down = down + 1 end
    end
    local untried = nil
    for _, condition in ipairs(status.conditions or {}) do
      local state = condition.type .. "=" .. condition.status .. "/" .. (condition.reason or "")
      -- The change has failed permanently, although the pods keep running with their previous configuration.
      if state == "ConfigApplied=False/Rejected" or state == "Progressing=False/Stalled" then
        return {status = "Degraded", message = condition.message}
      -- No directory server is usable, for example because the CA is incorrect, so every login fails.
      elseif condition.type == "UpstreamsHealthy" and condition.status == "False" and down >= #(obj.spec.upstreams or {}) then
        return {status = "Degraded", message = condition.message}
      elseif state == "UpstreamsHealthy=Unknown/NotAsked" then
        untried = condition.message
      elseif condition.type == "Ready" then
        health.message = condition.message
        if condition.status == "True" then health.status = "Healthy"
        elseif condition.reason == "Paused" or condition.reason == "ScaledToZero" then health.status = "Suspended"
        elseif condition.reason == "NotAccepted" then health.status = "Degraded" end
      end
    end
    if untried and health.status == "Healthy" then return {status = "Progressing", message = untried} end
    return health
