using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Start;

/// <summary>Applies a stopped member's entries, committed or not, when a new cluster is forced or a store is salvaged.</summary>
internal sealed class LogReplayer
{
    private readonly EntryStore _log;
    private readonly IStateMachine _machine;
    private readonly CommandApplier _applier;

    /// <param name="log">The group's part of the log.</param>
    /// <param name="machine">The state machine.</param>
    /// <param name="applied">The last entry that the state machine includes.</param>
    /// <param name="format">The format that is active at that entry.</param>
    /// <param name="supportedFormats">The formats that the state machine can apply.</param>
    public LogReplayer(EntryStore log, IStateMachine machine, LogIndex applied, LogFormat format, LogFormatRange supportedFormats)
    {
        _log = log;
        _machine = machine;
        _applier = new CommandApplier(machine, NodeId.None, session: 0, applied, supportedFormats);
        _applier.GoOnAfter(applied, format);
        Applied = applied;
    }

    /// <summary>The last entry of the last batch that succeeded.</summary>
    public LogIndex Applied { get; private set; }

    public void ApplyThrough(LogIndex last, bool writesCheckpoints)
    {
        while (Applied < last)
        {
            Applied = _applier.Apply([_log.Read(new LogRange(Applied.Next, last))]).Through.Index;
            if (writesCheckpoints && _machine.CheckpointDue)
                _machine.Checkpoint();
        }
    }
}
