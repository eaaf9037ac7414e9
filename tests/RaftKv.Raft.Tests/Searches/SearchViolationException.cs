using RaftKv.Raft.Tests.Schedules;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>Reports that a search has found a violation, with the trace commands that reproduce it.</summary>
internal sealed class SearchViolationException(string search, string claim, string[] commands) : Exception($"Search {search} violates: {claim}")
{
    public string Claim => claim;

    /// <summary>Writes the violation as a file that can be added to the Traces folder, and returns its path.</summary>
    public string WriteTrace() => ShrunkTrace.Save($"search_{search}", ShrunkTrace.Text($"Found by the search {search}", claim, commands));
}
