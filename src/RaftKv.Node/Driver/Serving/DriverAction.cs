namespace RaftKv.Node.Driver.Serving;

/// <summary>What a driver does next. From <see cref="Run"/> on, it first dispatches the core's work.</summary>
internal enum DriverAction : byte
{
    /// <summary>Nothing, because it has stopped.</summary>
    None,

    /// <summary>Nothing, because a new driver continues from the stored log and state.</summary>
    BeReplaced,

    AwaitPeers,
    ContinueRepair,
    AwaitInstallation,
    Run,
    TransferLeadership,
    BeginRebuild,

    /// <summary>It marks the state as untrusted, and stops.</summary>
    GiveUp,
}
