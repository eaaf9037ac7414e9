using RaftKv.Raft.Messages;

namespace RaftKv.Testing.World;

/// <summary>
/// Counts the reports that let a follower commit, and checks that no member gets a message that is too new for its build. All simulated builds run
/// the same code, so an earlier build would not refuse such a message as a real one does.
/// </summary>
internal sealed class DurabilityReportChecker
{
    public long Count { get; private set; }

    public void OnSend(Message message, IEnumerable<SimulatedNode> nodes)
    {
        Count += message is DurabilityReport ? 1 : 0;
        if (message is not (DurabilityReport or HeartbeatResponse { Durable: not null }))
            return;
        if (nodes.FirstOrDefault(node => node.Id == message.To)?.FormatsIfUp is { Max.Library: < DurabilityReport.FirstFormat } formats)
            throw new SimulationException($"Member {message.From} sent a {message.Kind} that {message.To} cannot read with formats {formats}.");
    }
}
