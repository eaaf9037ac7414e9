using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Requests reads constantly, while messages are delayed and leaders transfer leadership or crash.</summary>
internal sealed class DelayedMessageBias(RandomGroup group, Faults faults, AdminActions admin) : IScheduleBias
{
    public void Steer()
    {
        int dice = group.Random.Next(100);
        TestMember? leader = group.World.Leader();
        if (leader is null || dice < 40)
            group.Read(group.AnyMember());
        else if (dice < 75)
            group.Read(leader);
        else if (dice < 85 && group.Options.Transfers)
        {
            admin.HandOver(leader);
            group.Read(leader);
        }
        else if (dice < 87)
            Starve(leader);
        else if (dice < 90)
            faults.Deafen(leader);
        else if (dice < 94)
            RestartOneWhoIsAsked();
        else if (dice < 97)
            faults.Part([]);
        else
            faults.CrashOrRestart(group.AnyMember());
    }

    /// <summary>Delays a leader's heartbeat responses and partitions it, and then requests reads for as long as it might serve them.</summary>
    private void Starve(TestMember leader)
    {
        group.PassTime(1 + group.Random.Next(4));
        group.Run($"deliver from={leader.Id} kind={MessageKind.Heartbeat}");
        faults.Part([leader.Id]);
        group.PassTime(1 + group.Random.Next(4));
        group.Run($"deliver to={leader.Id} kind={MessageKind.HeartbeatResponse}");
        group.PassTime(1 + group.Random.Next(9));
        group.Read(leader);
    }

    private bool IsNews(Message message) =>
        message is VoteRequest { Transfer: false } request
        && group.World[request.To].Core is { } core
        && core.Term == request.Term
        && core.Protocol.VotedFor == NodeId.None;

    /// <summary>Restarts a member, so that it loses its volatile state, before a vote request reaches it.</summary>
    private void RestartOneWhoIsAsked()
    {
        Message? asks = group.World.InFlight.Find(IsNews) ?? group.World.InFlight.Find(message => message is VoteRequest);
        if (asks is not { } request || !group.Options.Crashes)
            return;
        if (group.World[request.To].IsUp)
            group.Run($"crash {request.To}");
        group.Run($"restart {request.To}");
        group.Run($"deliver {MessageChoice.Words(group.World, request)}");
    }
}
