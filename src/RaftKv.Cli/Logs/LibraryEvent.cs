using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Cli.Logs;

/// <summary>A log message from the libraries, with its arguments as fields.</summary>
internal sealed record LibraryEvent(DateTimeOffset Time, LogLevel Level, string Category, int Id, string Text, (string Name, object? Value)[] Fields)
{
    private const int RoleChanged = 4;
    private const int LeaderKnown = 5;
    private const int LeaderUnknown = 6;
    private const int MembersChanged = 9;
    private const int PeerConnected = 20;
    private const int PeerLost = 21;
    private const int AlarmRaised = 60;
    private const int Compacted = 62;

    /// <summary>The node IDs in the message's fields.</summary>
    public IEnumerable<NodeId> Nodes => Fields.Select(pair => pair.Value).OfType<NodeId>();

    /// <summary>Whether the text may mention new members that are not in the fields.</summary>
    public bool MayMentionNewMembers => Id == MembersChanged && Nodes.Any();

    private object? this[string name] => Array.Find(Fields, pair => pair.Name == name).Value;

    /// <summary>Writes the message, followed by the equivalent etcd log lines that scripts and tests wait for.</summary>
    public void WriteTo(JsonLog log)
    {
        log.Write(Level, Category, Text, Fields, Time);
        if (!Category.StartsWith("RaftKv", StringComparison.Ordinal) || this["node"] is not NodeId node)
            return;
        void WriteEtcdLine(string message, params ReadOnlySpan<(string, object?)> fields) =>
            log.Write(Level < LogLevel.Information ? LogLevel.Information : Level, "raftkv", message, [("local-member-id", node), .. fields], Time);
        switch (Id)
        {
            case RoleChanged when this["role"] is Role.Leader:
                WriteEtcdLine($"{node} became leader at term {this["term"]}");
                WriteEtcdLine($"raft.node: {node} elected leader {node} at term {this["term"]}");
                break;
            case LeaderKnown when !node.Equals(this["leader"]):
                WriteEtcdLine($"raft.node: {node} elected leader {this["leader"]} at term {this["term"]}");
                break;
            case LeaderUnknown:
                WriteEtcdLine($"raft.node: {node} lost leader at term {this["term"]}");
                break;
            case PeerConnected:
                WriteEtcdLine("peer became active", ("peer-id", this["peer"]));
                WriteEtcdLine("established TCP streaming connection with remote peer", ("remote-peer-id", this["peer"]));
                break;
            case PeerLost:
                WriteEtcdLine("peer became inactive (message send to peer failed)", ("peer-id", this["peer"]));
                break;
            case AlarmRaised:
                WriteEtcdLine("alarm raised", ("alarm", this["alarm"]?.ToString()?.ToUpperInvariant()));
                break;
            case Compacted:
                WriteEtcdLine("finished scheduled compaction", ("compact-revision", this["revision"]));
                break;
        }
    }
}
