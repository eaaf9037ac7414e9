using Microsoft.Extensions.Logging;
using RaftKv.Node;

namespace RaftKv.Hosting.Running;

/// <summary>Adapts a key-value store to <see cref="IHostedMember"/>.</summary>
internal sealed class StoreMember(KeyValueStore store) : IHostedMember
{
    private static readonly ReadOnlyMemory<byte> ProbeKey = new byte[1];

    public Task Completion => store.Completion;

    public Exception? Fault => store.Status.Fault;

    public ClusterHealth? Health => store.Status.Health;

    public string? Conflict => store.Status.Conflict;

    public bool IsHandoverDelayed => false;

    public Task OpenAsync() => store.StartAsync();

    public async Task ConfirmQuorumAsync(CancellationToken cancellationToken) =>
        await store.GetAsync(ProbeKey, cancellationToken: cancellationToken).ConfigureAwait(false);

    public Task PrepareStopAsync(TimeSpan gracePeriod) => store.PrepareStopAsync(gracePeriod);

    public void EndShutdownGracePeriod() => store.EndShutdownGracePeriod();

    public Task CloseAsync() => store.DisposeAsync().AsTaskInPlace();

    public void LogOpened(ILogger logger) => HostingLog.Opened(logger, store.Status.NodeId, store.Status.Revision);

    public void LogRetry(ILogger logger, RaftKvException failure) => HostingLog.TriesAgain(logger, failure.Message);

    public void LogNotOpened(ILogger logger, RaftKvException failure, string advice) => HostingLog.NotOpened(logger, failure.Message + advice);
}
