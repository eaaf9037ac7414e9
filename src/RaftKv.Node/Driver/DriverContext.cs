using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>The dependencies and state that all parts of a driver share.</summary>
internal sealed record DriverContext(
    NodeDriverOptions Options, RaftCore Core, ILogSink LogSink, IApplySink ApplySink, ITransport Transport, INodeObserver Observer,
    DriverState State);
