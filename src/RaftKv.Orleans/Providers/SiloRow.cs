using Orleans;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>A row of the membership table, as it is stored.</summary>
internal sealed record SiloRow(
    string Address, SiloStatus Status, int ProxyPort, string HostName, string SiloName, string? RoleName, int UpdateZone, int FaultZone,
    DateTime StartTime, DateTime AliveTime, SiloRow.SuspicionVote[] Votes)
{
    public static SiloRow FromEntry(MembershipEntry entry) => new(
        entry.SiloAddress.ToParsableString(), entry.Status, entry.ProxyPort, entry.HostName, entry.SiloName, entry.RoleName, entry.UpdateZone,
        entry.FaultZone, entry.StartTime, entry.IAmAliveTime,
        [.. (entry.SuspectTimes ?? []).Select(static vote => new SuspicionVote(vote.Item1.ToParsableString(), vote.Item2))]);

    public MembershipEntry ToEntry() => new()
    {
        SiloAddress = SiloAddress.FromParsableString(Address),
        Status = Status,
        ProxyPort = ProxyPort,
        HostName = HostName,
        SiloName = SiloName,
        RoleName = RoleName,
        UpdateZone = UpdateZone,
        FaultZone = FaultZone,
        StartTime = StartTime,
        IAmAliveTime = AliveTime,
        SuspectTimes = [.. Votes.Select(static vote => Tuple.Create(SiloAddress.FromParsableString(vote.Address), vote.Time))],
    };

    /// <summary>Another silo's suspicion that this one is dead.</summary>
    public sealed record SuspicionVote(string Address, DateTime Time);
}
