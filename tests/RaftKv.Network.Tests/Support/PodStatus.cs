namespace RaftKv.Tests.Network;

/// <summary>What a <see cref="Pod"/> reports of itself.</summary>
internal sealed record PodStatus(long Id, long? Leader, bool IsReady, string? Conflict, PodStatus.Member[] Members)
{
    public IEnumerable<long> Voters => Members.Where(static member => member.Votes).Select(static member => member.Id);

    internal sealed record Member(long Id, bool Votes, string Address);
}
