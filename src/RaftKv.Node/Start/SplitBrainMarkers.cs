using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>The empty files that record that a group's data on this disk may have split from its cluster's.</summary>
/// <remarks>Their names include identities, so that they have no effect once any release has forced a new cluster or forgotten the group.</remarks>
internal sealed class SplitBrainMarkers
{
    private readonly IStorageDirectory _root;
    private readonly string _ledAloneFileName;
    private readonly string _secondLeaderFileName;
    private readonly string _otherOriginFileName;

    public SplitBrainMarkers(IStorageDirectory root, GroupId group, EntryStore log, long hostIncarnation)
    {
        (long identity, long incarnation) = (log.LatestConfiguration.Identity, log.Incarnation(hostIncarnation));
        _root = root;
        _ledAloneFileName = $"led-alone-{group}-{identity ^ incarnation:x16}";
        _secondLeaderFileName = $"second-leader-{group}-{identity ^ incarnation:x16}";
        _otherOriginFileName = $"other-origin-{group}-{incarnation:x16}";
    }

    public bool HasLedAlone => _root.Exists(_ledAloneFileName);

    public bool IsSecondLeader => _root.Exists(_secondLeaderFileName);

    public bool WasRefusedForOrigin => _root.Exists(_otherOriginFileName);

    /// <remarks>A full disk must not keep a sole voter from serving, because only then can it free space.</remarks>
    public void RecordLedAlone() => _ = MarkerFile.TryCreate(_root, _ledAloneFileName);

    public void DeleteLedAlone() => MarkerFile.Delete(_root, _ledAloneFileName);

    public void RecordSecondLeader() => _ = MarkerFile.TryCreate(_root, _secondLeaderFileName);

    public void RecordOtherOrigin() => _ = MarkerFile.TryCreate(_root, _otherOriginFileName);
}
