using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The state of a survivor that must change when a new cluster is forced, after its whole log has taken effect.</summary>
internal interface IForcedClusterState : IDisposable
{
    /// <summary>The state machine, to which the rest of the log is applied.</summary>
    IStateMachine Machine { get; }

    /// <summary>Makes the state durable as of the log's last entry, so that the log is no longer needed.</summary>
    void Checkpoint(LogPosition lastEntry);

    /// <summary>Changes the state durably for the new cluster. After a crash, it may be called again.</summary>
    void BeginNewHistory();
}
