using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.World;

/// <summary>
/// Counts the read index requests that a leader answers without a heartbeat round. It sees only messages, so the count is a lower bound: it omits a
/// request that is repeated or that a heartbeat response follows at once, and every request to a sole voter.
/// </summary>
internal sealed class ReadShortcutCounter
{
    private readonly Dictionary<(NodeId From, long Session), long> _newestSequences = [];
    private readonly HashSet<(NodeId From, long Session, long Sequence)> _requestsSinceHeartbeatResponse = [];

    public long Count { get; private set; }

    public void OnInput(RaftCore core, NodeInput input)
    {
        foreach (Message message in (input as MessagesInput)?.Messages ?? [])
        {
            if (message is HeartbeatResponse)
                _requestsSinceHeartbeatResponse.Clear();
            if (message is not ReadIndexRequest request || request.Sequence <= _newestSequences.GetValueOrDefault((request.From, request.Session)))
                continue;
            _newestSequences[(request.From, request.Session)] = request.Sequence;
            if (core.ConfigurationAt(core.Commit).Voters.Length > 1)
                _requestsSinceHeartbeatResponse.Add((request.From, request.Session, request.Sequence));
        }
    }

    public void OnSend(Message message)
    {
        if (message is ReadIndexResponse response && _requestsSinceHeartbeatResponse.Remove((response.To, response.Session, response.Sequence)))
            Count++;
        if (message is DurabilityReport report && _requestsSinceHeartbeatResponse.Remove((report.To, report.Session, report.Sequence)))
            Count++;
    }
}
