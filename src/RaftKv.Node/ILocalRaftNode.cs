using RaftKv.Node.Workers;

namespace RaftKv.Node;

/// <summary>What a store needs from <see cref="RaftNode"/> beyond <see cref="IRaftNode"/>. A simulated member implements it too.</summary>
internal interface ILocalRaftNode : IRaftNode
{
    /// <inheritdoc cref="RaftNode.Conflict"/>
    string? Conflict { get; }

    /// <inheritdoc cref="GroupRuntime.IsConfiguredInitialMember"/>
    bool IsConfiguredInitialMember { get; }

    /// <inheritdoc cref="RaftNode.GetDiskStatus"/>
    DiskStatus GetDiskStatus();

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    Task PrepareStopAsync(TimeSpan gracePeriod);

    /// <inheritdoc cref="Driver.ApplicationDrainedInput"/>
    Task WaitUntilMayCloseAsync();

    /// <inheritdoc cref="Driver.ShutdownTimeoutInput"/>
    void EndShutdownGracePeriod();

    /// <summary>Describes what is known about why there is no leader.</summary>
    string ExplainNoLeader();
}
