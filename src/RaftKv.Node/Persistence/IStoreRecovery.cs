using RaftKv.Storage.Disk;

namespace RaftKv.Node.Persistence;

/// <summary>When forcing a new cluster raises a store's revision.</summary>
internal enum RevisionRaise
{
    Always,

    /// <summary>Only another voter can have issued revisions that the survivor lacks. This suits a flag that acts at every start.</summary>
    IfVoterIsDropped,
    Never,
}

/// <summary>What forcing a new cluster needs to know about key-value stores.</summary>
internal interface IStoreRecovery
{
    /// <summary>When a store's revision is to be raised.</summary>
    RevisionRaise Raise { get; }

    /// <summary>Whether a store is forced although some of its current data is damaged.</summary>
    bool AcceptsDamage { get; }

    /// <summary>Decides whether a group is a key-value store, without changing it.</summary>
    /// <exception cref="RaftKvException">Neither the files nor the operator say what the group is.</exception>
    bool IsStore(StoredGroup group);

    /// <summary>Opens a store, which then owns the directory.</summary>
    IForcedClusterState Open(IStorageDirectory stateFolder);
}
