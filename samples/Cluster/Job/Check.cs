namespace RaftKv.Samples.Cluster.Job;

/// <summary>One check at the end of the job, with its violations.</summary>
internal sealed record Check(string Name, IReadOnlyList<string> Faults)
{
    public bool Held => Faults.Count == 0;
}
