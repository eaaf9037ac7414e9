using RaftKv.Node.Persistence;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Records that this member was elected with an empty log, and so has bootstrapped its cluster. Thread-safe.</summary>
/// <remarks>An empty directory alone does not show that a cluster is new, because it may replace a lost disk.</remarks>
internal sealed class FirstLeaderMarker
{
    public const string FileName = "first-leader";

    private volatile bool _isSet;

    public bool IsSet => _isSet;

    public void Load(IStorageDirectory root) => _isSet = root.Exists(FileName);

    /// <summary>Called on the loop before the leader commits anything.</summary>
    public void Set(IStorageDirectory root)
    {
        // A full disk must not stop the member. The record then lasts only as long as the process.
        _ = MarkerFile.TryCreate(root, FileName);
        _isSet = true;
    }
}
