using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>The dependencies and state that all parts of a driver share.</summary>
internal sealed record DriverContext(
    NodeDriverOptions Options, RaftCore Core, ILogSink LogSink, IApplySink ApplySink, ITransport Transport, INodeObserver Observer,
    DriverState State)
{
    /// <inheritdoc cref="NodeDriverOptions.DataGap"/>
    public Persistence.DataGapTracker? DataGap { get; } = Options.DataGap;

    /// <inheritdoc cref="NodeDriverOptions.Host"/>
    public IDriverHost Host { get; } = Options.Host;

    public MemberLifecycle Lifecycle { get; } = new();

    /// <summary>Whether the log or the state lacks commands, as on a witness.</summary>
    public bool HasDataGap => DataGap is { HasGap: true };
}
