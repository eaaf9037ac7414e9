using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Cli.Logs;

/// <summary>A log message from the libraries, with its arguments as fields.</summary>
internal sealed record LibraryLogEvent(
    DateTimeOffset Time, LogLevel Level, string Category, int Id, string Text, (string Name, object? Value)[] Fields)
{
    private const int RoleChangedEventId = 4;
    private const int LeaderKnownEventId = 5;
    private const int LeaderLostEventId = 140;
    private const int MembersChangedEventId = 9;
    private const int PeerConnectedEventId = 20;
    private const int PeerLostEventId = 21;
    private const int PeerDisconnectedEventId = 143;
    private const int AlarmRaisedEventId = 60;
    private const int CompactedEventId = 62;

    /// <summary>The node IDs in the message's fields.</summary>
    public IEnumerable<NodeId> NodeIdsInFields => Fields.Select(pair => pair.Value).OfType<NodeId>();

    /// <summary>Whether the text may mention new members that are not in the fields.</summary>
    public bool MayMentionNewMembers => Id == MembersChangedEventId && NodeIdsInFields.Any();

    private object? this[string name] => Array.Find(Fields, pair => pair.Name == name).Value;

    /// <summary>Writes the message, followed by the equivalent etcd log lines that scripts and tests wait for.</summary>
    public void WriteTo(JsonLogger log)
    {
        // The IDs of other libraries overlap with ours, so an alert must not see them.
        bool isOwn = Category.StartsWith("RaftKv", StringComparison.Ordinal);
        log.Write(Level, Category, Text, isOwn && Id != 0 ? [.. Fields, ("event-id", Id)] : Fields, Time);
        if (!isOwn || this["node"] is not NodeId node)
            return;
        void WriteEtcdLine(string message, params ReadOnlySpan<(string, object?)> fields) =>
            log.Write(Level < LogLevel.Information ? LogLevel.Information : Level, "raftkv", message, [("local-member-id", node), .. fields], Time);
        switch (Id)
        {
            case RoleChangedEventId when this["role"] is Role.Leader:
                WriteEtcdLine($"{node} became leader at term {this["term"]}");
                WriteEtcdLine($"raft.node: {node} elected leader {node} at term {this["term"]}");
                break;
            case LeaderKnownEventId when !node.Equals(this["leader"]):
                WriteEtcdLine($"raft.node: {node} elected leader {this["leader"]} at term {this["term"]}");
                break;
            case LeaderLostEventId:
                WriteEtcdLine($"raft.node: {node} lost leader at term {this["term"]}");
                break;
            case PeerConnectedEventId:
                WriteEtcdLine("peer became active", ("peer-id", this["peer"]));
                WriteEtcdLine("established TCP streaming connection with remote peer", ("remote-peer-id", this["peer"]));
                break;
            case PeerLostEventId or PeerDisconnectedEventId:
                WriteEtcdLine("peer became inactive (message send to peer failed)", ("peer-id", this["peer"]));
                break;
            case AlarmRaisedEventId:
                WriteEtcdLine("alarm raised", ("alarm", this["alarm"]?.ToString()?.ToUpperInvariant()));
                break;
            case CompactedEventId:
                WriteEtcdLine("finished scheduled compaction", ("compact-revision", this["revision"]));
                break;
        }
    }
}
