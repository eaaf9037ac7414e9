using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>The dependencies and state that all parts of a driver share.</summary>
internal sealed record DriverContext(
    NodeDriverOptions Options, RaftCore Core, ILogSink LogSink, IApplySink ApplySink, ITransport Transport, INodeObserver Observer,
    DriverState State)
{
    /// <inheritdoc cref="DriverIntegrityOptions.DataGap"/>
    public Persistence.DataGapTracker? DataGap { get; } = Options.Integrity.DataGap;

    /// <summary>Whether the log or the state lacks commands, as on a witness.</summary>
    public bool HasDataGap => DataGap is { HasGap: true };
}
