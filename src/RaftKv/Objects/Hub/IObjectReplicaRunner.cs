using RaftKv.Diagnostics;

namespace RaftKv.Objects;

/// <summary>The store's view of an open object replica, independent of the state's type.</summary>
internal interface IObjectReplicaRunner
{
    string Name { get; }

    /// <inheritdoc cref="ObjectReplicaDeclaration.ReplicaId"/>
    long Id { get; }

    /// <summary>The latest state version that the replica supports. Null while it has a fault, so that it does not block a migration.</summary>
    int? SupportedStateVersionMax { get; }

    /// <summary>Schedules the replica to check the store for changes. Does not block.</summary>
    void Wake();

    /// <summary>Called once a second.</summary>
    /// <param name="tick">The number of ticks so far.</param>
    void Tick(long tick);

    ObjectFacts Describe();

    /// <inheritdoc cref="ObjectCommandSender{TState}.DrainAsync"/>
    Task DrainAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Has a snapshot stored before the application stops, so that the next build replays no commands. A failure is logged, and not thrown.
    /// </summary>
    Task SnapshotBeforeStopAsync(CancellationToken cancellationToken);

    /// <summary>Returns the name of a serialized command.</summary>
    string GetCommandName(ReadOnlySpan<byte> command);

    /// <summary>Serializes the state as JSON once the replica has reached the store's present revision.</summary>
    Task<SerializedState> ReadStateAsJsonAsync(CancellationToken cancellationToken);
}
