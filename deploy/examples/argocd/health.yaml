# Tells Argo CD when a BindProxy is healthy:
#   kubectl -n argocd patch configmap argocd-cm --patch-file health.yaml
# Also set ServerSideDiff=true, because the API server adds defaults to the spec.
data:
  resource.customizations.health.bindproxy.io_BindProxy: |
    local health = {status = "Progressing", message = "not reconciled yet"}
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then return health end
    for _, condition in ipairs(status.conditions or {}) do
      local state = condition.type .. "=" .. condition.status .. "/" .. (condition.reason or "")
      -- The change has failed for good, although the pods go on with what they had.
      if state == "ConfigApplied=False/Rejected" or state == "Progressing=False/Stalled" then
        return {status = "Degraded", message = condition.message}
      elseif condition.type == "Ready" then
        health.message = condition.message
        if condition.status == "True" then health.status = "Healthy"
        elseif condition.reason == "Paused" or condition.reason == "ScaledToZero" then health.status = "Suspended"
        elseif condition.reason == "NotAccepted" then health.status = "Degraded" end
      end
    end
    return health
