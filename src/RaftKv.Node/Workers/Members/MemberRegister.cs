using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Tracks which clusters this process's data directory belongs to, based on its groups' committed configurations.</summary>
/// <remarks>
/// Two members with different identities for one group belong to different clusters. A member that has committed data but no identity is accepted
/// only if the configuration records it with the same incarnation, because an identity is generated only after all members are recorded
/// (<see cref="RaftOptions.GroupIdentity"/>). A member without data may be new, or may have lost its disk.
/// </remarks>
internal sealed class MemberRegister(NodeId self, string clusterId, long run, ClusterConflicts? conflicts = null) : IMemberRegister
{
    // Release 4ad1ca47 recognizes RefusalCode.HasCluster by these words, so they must not change.
    private const string HoldsAnother = "holds the data of the cluster";
    private const string NotOfThisCluster = "has an empty data directory and does not belong to the cluster";

    private readonly Lock _lock = new();
    private readonly SortedList<GroupId, Entry> _groups = [];

    // Includes removed members, because they must be able to connect to learn of their removal.
    private readonly HashSet<(GroupId Group, MemberIncarnation Disk)> _disks = [];

    // Members that have reported that they have a group's data, until the group's driver collects them.
    private readonly Dictionary<GroupId, HashSet<NodeId>> _holders = [];

    // Initial members that accept connections but have not yet reported whether they have a group's data.
    private readonly HashSet<NodeId> _due = [];

    public string? Holding
    {
        get
        {
            lock (_lock)
                return _groups.Values.Any(group => group.Disk != 0) ? $"member {self} {HoldsAnother} {clusterId}" : null;
        }
    }

    public Action Changed { private get; set; } = static () => { };

    /// <summary>Called when a new configuration takes effect in a group, committed or not.</summary>
    public void Follow(GroupId group, Configuration present)
    {
        lock (_lock)
        {
            _groups[group] = _groups.GetValueOrDefault(group) with { Present = present };
            foreach (MemberIncarnation disk in present.Incarnations)
                _disks.Add((group, disk));
        }
    }

    /// <summary>Called when a group's configuration is known to be committed.</summary>
    /// <param name="group">The group.</param>
    /// <param name="committed">The configuration.</param>
    /// <param name="disk">This member's incarnation in the group.</param>
    public void Commit(GroupId group, Configuration committed, long disk)
    {
        Entry former;
        lock (_lock)
        {
            former = _groups.GetValueOrDefault(group);
            _groups[group] = former with { Identity = committed.Identity, Disk = disk };
        }
        if (former.Disk == 0 || former.Identity != committed.Identity)
            Changed();
    }

    /// <summary>Whether a committed configuration of a group has an identity.</summary>
    public bool HasIdentity(GroupId group)
    {
        lock (_lock)
            return _groups.GetValueOrDefault(group).Identity != 0;
    }

    /// <summary>Called when a group no longer runs on this host.</summary>
    public void Leave(GroupId group)
    {
        lock (_lock)
        {
            _groups.Remove(group);
            _holders.Remove(group);
        }
    }

    /// <summary>Returns the members that have reported since the last call that they have a group's data.</summary>
    public IReadOnlyCollection<NodeId> TakeHolders(GroupId group)
    {
        lock (_lock)
            return _holders.Remove(group, out HashSet<NodeId>? holders) ? holders : [];
    }

    public void Answered(NodeId member, MemberStatement? statement, bool holdsCluster)
    {
        lock (_lock)
        {
            foreach (GroupId group in holdsCluster ? _groups.Keys : statement?.Groups.Select(stated => stated.Group) ?? [])
            {
                // Only initial members need this, and only until they have committed data.
                if (!_groups.TryGetValue(group, out Entry own) || own.Disk != 0 || !own.Has(member))
                    continue;
                if (!_holders.TryGetValue(group, out HashSet<NodeId>? holders))
                    _holders.Add(group, holders = []);
                holders.Add(member);
            }
        }
    }

    /// <inheritdoc cref="Driver.NodeDriverOptions.IsResponseDue"/>
    public bool IsResponseDue(NodeId member)
    {
        lock (_lock)
            return _due.Contains(member);
    }

    public void SetResponseDue(NodeId member, bool isDue)
    {
        lock (_lock)
        {
            if (isDue && _groups.Values.Any(own => own.Disk == 0 && own.Has(member)))
                _due.Add(member);
            else
                _due.Remove(member);
        }
    }

    public void ReportDuplicate(string where) => conflicts?.ReportDuplicate(where, isProbed: false);

    public MemberStatement StatementTo(NodeId to)
    {
        lock (_lock)
        {
            GroupStatement[] history = conflicts?.Own is { } own ? [own.ToRow()] : [];
            GroupStatement[] groups =
            [
                .. _groups.Where(pair => pair.Value.Disk != 0).OrderBy(pair => !pair.Value.Has(to)).Take(MemberStatement.GroupsMax - history.Length)
                    .Select(pair => new GroupStatement(pair.Key, pair.Value.Identity, pair.Value.Disk)),
            ];
            // Omit the history row if there are no groups, because a statement without rows means that the directory is empty.
            return new MemberStatement(run, groups.Length == 0 ? [] : [.. groups, .. history]);
        }
    }

    public string? Judge(NodeId member, MemberStatement? statement, bool mayBeNew = false)
    {
        if (statement is null)
            return null;
        string? foreign = null;
        lock (_lock)
        {
            if (statement.Groups.Count == 0)
                return mayBeNew || AcceptsEmptyMember(member) ? null : New(member);
            foreach (GroupStatement stated in statement.Groups)
            {
                if (!_groups.TryGetValue(stated.Group, out Entry own) || own.Identity == 0)
                    continue;
                // One shared identity proves that the directories belong to the same cluster, whatever happened to other groups.
                if (stated.Identity == own.Identity)
                    return null;
                if (IdentityConflicts.AreTwoClusters(stated.Identity, own.Identity))
                    foreign ??= IdentityConflicts.TwoClusters(clusterId, (member, stated.Identity), (self, own.Identity));
                else if (!IsOnRecord(own, member, stated))
                    foreign ??= Unknown(member, stated.Group);
            }
        }
        return foreign is null || conflicts is null ? foreign : conflicts.ReportClusters(member, foreign, MemberHistory.Of(statement));
    }

    // Also accepts a member that is being added, which is recorded without an incarnation.
    private bool IsOnRecord(Entry own, NodeId member, GroupStatement stated) =>
        (own.Has(member) && own.Present!.IncarnationOf(member) == 0)
        || _disks.Contains((stated.Group, new MemberIncarnation(member, stated.Disk)));

    // Until an identity exists, any empty member is accepted: a late initial member cannot be distinguished from a member of another cluster.
    private bool AcceptsEmptyMember(NodeId member)
    {
        bool isIdentified = false;
        foreach (Entry group in _groups.Values)
        {
            if (group.Has(member))
                return true;
            isIdentified |= group.Identity != 0;
        }
        return !isIdentified;
    }

    private string New(NodeId member) =>
        $"member {member} {NotOfThisCluster} {clusterId} of member {self}; "
        + "add it with ClusterMembers.AddAsync, or start it with JoinThrough instead of Members";

    private string Unknown(NodeId member, GroupId group) =>
        $"the data directory of member {member} holds a history of group {group} that is not known in the cluster {clusterId} of member {self}";

    // The current configuration, and the committed identity and incarnation. Disk is 0 until a configuration is committed.
    private readonly record struct Entry(Configuration? Present, long Identity, long Disk)
    {
        public bool Has(NodeId member) => Present?.IsMember(member) == true;
    }
}
