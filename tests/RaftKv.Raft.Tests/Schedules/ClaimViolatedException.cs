namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Reports a violated invariant. Each invariant has a fixed text, so that failures can be compared.</summary>
internal sealed class ClaimViolatedException(string claim, string detail = "") : Exception(claim + detail)
{
    public string Claim => claim;
}
