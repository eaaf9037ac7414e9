using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Members;

/// <summary>The cluster's recent events, as this member observed them.</summary>
internal sealed class ClusterEventRecorder(KeyValueStore store, TimeProvider time)
{
    private const int EventsMax = 50;

    private readonly Lock _lock = new();
    private readonly LinkedList<ClusterEventDto> _events = new();
    private NodeId? _lastKnownLeader;
    private HashSet<NodeId> _members = [];
    private HashSet<NodeId> _unreachableMembers = [];
    private HashSet<string> _alarms = [];

    /// <summary>Returns the events, newest first.</summary>
    public IReadOnlyList<ClusterEventDto> ListEvents()
    {
        lock (_lock)
            return [.. _events];
    }

    /// <summary>Records each leader change, until the token is canceled or the member stops.</summary>
    public async Task RecordLeaderChangesAsync(CancellationToken stopping)
    {
        await foreach (LeaderChange change in store.WatchLeaderAsync(stopping).ConfigureAwait(false))
            RecordLeaderChange(change);
    }

    /// <summary>Records the changes to members, reachability and alarms since the last call.</summary>
    public void RecordMemberAndAlarmChanges()
    {
        HashSet<NodeId> members = [.. store.Members.List().Select(static member => member.NodeId)];
        if (_members.Count > 0)
        {
            foreach (NodeId joinedMember in members.Except(_members))
                AddEvent($"Member {DisplayNameOf(joinedMember)} joined the cluster.");
            foreach (NodeId removedMember in _members.Except(members))
                AddEvent($"Member {DisplayNameOf(removedMember)} was removed.");
        }
        _members = members;
        // Only a leader reports which members are unreachable.
        if (store.Status.Health is { } health)
        {
            foreach (NodeId unreachableMember in health.Absent.Except(_unreachableMembers))
                AddEvent($"Member {DisplayNameOf(unreachableMember)} is unreachable.", isProblem: true);
            foreach (NodeId recoveredMember in _unreachableMembers.Except(health.Absent).Intersect(members))
                AddEvent($"Member {DisplayNameOf(recoveredMember)} is reachable again.");
            _unreachableMembers = [.. health.Absent];
        }
        HashSet<string> alarms = [.. store.Alarms.Current.Select(DescribeAlarm)];
        foreach (string raisedAlarm in alarms.Except(_alarms))
            AddEvent($"Alarm: {raisedAlarm}", isProblem: true);
        foreach (string clearedAlarm in _alarms.Except(alarms))
            AddEvent($"Alarm cleared: {clearedAlarm}");
        _alarms = alarms;
    }

    /// <summary>Describes an alarm in one sentence.</summary>
    public string DescribeAlarm(StoreAlarm alarm) => alarm.Kind switch
    {
        AlarmKind.NoSpace => $"The store of member {DisplayNameOf(alarm.Member)} has reached its quota; puts are rejected.",
        AlarmKind.Corrupt => $"The state of member {DisplayNameOf(alarm.Member)} differs from the others; puts are rejected.",
        _ => $"{alarm.Kind} (member {DisplayNameOf(alarm.Member)})",
    };

    private void RecordLeaderChange(LeaderChange change)
    {
        string leaderText = change.Leader is { } leader ? $"Member {DisplayNameOf(leader)} leads in term {change.Term}" : "No leader is known";
        string previousLeaderText = _lastKnownLeader is { } lastLeader ? $"member {DisplayNameOf(lastLeader)}" : "the leader";
        string? reason = change.Reason switch
        {
            LeaderChangeReason.LeaderSilent => $"{previousLeaderText} stopped sending heartbeats",
            LeaderChangeReason.QuorumLost => "the quorum was lost",
            LeaderChangeReason.DiskStuck => $"the disk of {previousLeaderText} stalled",
            LeaderChangeReason.LinksSlow => $"the links of {previousLeaderText} were slow",
            LeaderChangeReason.HandedOver => $"{previousLeaderText} transferred leadership, or other members lost contact with it",
            LeaderChangeReason.MemberStopped => "this member has stopped",
            _ => null,
        };
        _lastKnownLeader = change.Leader ?? _lastKnownLeader;
        AddEvent(reason is null ? $"{leaderText}." : $"{leaderText}: {reason}.", isProblem: change.Leader is null && reason is not null);
    }

    private void AddEvent(string text, bool isProblem = false)
    {
        lock (_lock)
        {
            _events.AddFirst(new ClusterEventDto(time.GetUtcNow(), text, isProblem));
            if (_events.Count > EventsMax)
                _events.RemoveLast();
        }
    }

    private string DisplayNameOf(NodeId member) => store.Diagnostics.LabelOf(member);
}
