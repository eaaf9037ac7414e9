namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Occasionally steers a schedule toward states that uniformly random steps rarely reach.</summary>
internal interface IScheduleBias
{
    void Steer();
}
