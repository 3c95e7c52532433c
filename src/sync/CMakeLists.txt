penumbra_module(sync
  USES base metrics runtime cql routing cluster journal
  FOLDERS rows pending throttle locks io reconcile replay jobs
  LIBS fmt::fmt)
