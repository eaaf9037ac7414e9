using RaftKv.Raft.Messages;

namespace RaftKv.Testing.World;

/// <summary>
/// Counts the reports that let a follower commit, and checks that no member gets a message that is too new for its build. All simulated builds run
/// the same code, so an earlier build would not refuse such a message as a real one does.
/// </summary>
internal sealed class DurabilityReportChecker
{
    public long Count { get; private set; }

    public void OnSend(Message message, SimulatedCluster cluster)
    {
        if (message is not (DurabilityReport or HeartbeatResponse { Durable: not null }))
            return;
        Count += message is DurabilityReport ? 1 : 0;
        cluster.ActiveCheckers.Add(typeof(DurabilityReportChecker));
        // A member that is downgraded too late refuses to run. With an empty disk, it runs until it learns the format.
        if (cluster.Nodes.FirstOrDefault(node => node.Id == message.To) is { IsWorking: true, Core: { } core } receiver
            && receiver.ProcessSupportedFormats.Max.Library < DurabilityReport.FirstFormat
            && core.Status.Configuration.IncarnationOf(receiver.Id) == core.Protocol.Options.Incarnation)
            throw new SimulationException($"Member {message.From} sent a {message.Kind} that the build of member {message.To} cannot read.");
    }
}
