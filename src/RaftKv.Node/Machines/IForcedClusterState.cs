using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>The state of a survivor that must change when a new cluster is forced, after its whole log has taken effect.</summary>
internal interface IForcedClusterState : IDisposable
{
    /// <summary>The state machine, to which the rest of the log is applied.</summary>
    IStateMachine Machine { get; }

    /// <summary>Reads all current data, but not the history. Returns the first damage, or null.</summary>
    StorageCorruptException? FindDamage();

    /// <summary>Makes the state durable as of the log's last entry, so that the log is no longer needed.</summary>
    void Checkpoint(LogPosition lastEntry);

    /// <summary>Changes the state for the new cluster, durably as of the next checkpoint. After a crash, it may be called again.</summary>
    void BeginNewHistory();
}
