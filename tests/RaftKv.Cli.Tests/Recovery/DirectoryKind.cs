namespace RaftKv.Cli.Tests.Recovery;

/// <summary>What an operator may find in a data directory.</summary>
public enum DirectoryKind
{
    Empty,
    Store,

    /// <summary>A store that was killed before its first checkpoint.</summary>
    KilledStore,

    /// <summary>A store whose log begins after its state.</summary>
    RestoredStore,
    LogElsewhere,
    CustomLog,
    Counter,

    /// <summary>A custom state machine whose log begins after its checkpoint.</summary>
    CheckpointedCounter,

    /// <summary>A custom state machine beside the empty store.db that the tool of release 0.4 created.</summary>
    CounterWithEmptyStore,

    /// <summary>A host with a key-value store in group 1, and a custom state machine in group 2.</summary>
    Groups,
    Witness,
    LocalStore,
    Server,
    ServerWithWalDir,

    /// <summary>A server whose two peers are gone.</summary>
    Survivor,
    Etcd,

    /// <summary>A server that has written since it took over from etcd, whose files are still there.</summary>
    TakenOver,
}
