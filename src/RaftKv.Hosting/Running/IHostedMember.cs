using Microsoft.Extensions.Logging;
using RaftKv.Node;

namespace RaftKv.Hosting.Running;

/// <summary>What the application's lifetime, health checks and HTTP port need from a store, or from a node with a custom state machine.</summary>
internal interface IHostedMember
{
    /// <summary>Completes when the member has closed, and fails if a fault has stopped it.</summary>
    Task Completion { get; }

    /// <summary>Why the member has stopped, or null.</summary>
    Exception? Fault { get; }

    /// <inheritdoc cref="RaftNodeStatus.Health"/>
    ClusterHealth? Health { get; }

    /// <summary>Describes a disagreement in the cluster that only an operator can resolve. Null if there is none.</summary>
    string? Conflict { get; }

    /// <summary>Whether <see cref="PrepareStopAsync"/> is waiting for the application's leader jobs.</summary>
    bool IsHandoverDelayed { get; }

    /// <summary>Opens the member, unless it is open. A failed attempt can be repeated.</summary>
    /// <exception cref="RaftKvException">The member cannot be opened, or was closed.</exception>
    Task OpenAsync();

    /// <summary>Makes a linearizable read.</summary>
    Task ConfirmQuorumAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    Task PrepareStopAsync(TimeSpan gracePeriod);

    void EndShutdownGracePeriod();

    /// <summary>Stops the member, and closes its files. Idempotent.</summary>
    Task CloseAsync();

    void LogOpened(ILogger logger);

    void LogRetry(ILogger logger, RaftKvException failure);

    void LogNotOpened(ILogger logger, RaftKvException failure, string advice);
}
