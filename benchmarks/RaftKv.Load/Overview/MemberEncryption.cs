namespace RaftKv.Load.Overview;

/// <summary>Puts on the leader of three processes, with TLS between them and without. They take turns, each run with a new cluster.</summary>
internal sealed class MemberEncryption : IMeasurement
{
    public string Name => "member-tls";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings encrypted = new("TLS"), plain = new("plain");
        for (int run = 0; run < options.Runs; run++)
        {
            foreach (Readings readings in (Readings[])[plain, encrypted])
            {
                string folder = Path.Combine(directory, $"{readings.Name}-{run}");
                await MeasureAsync(StoreProcess.StartCluster(folder, hasSecret: readings == encrypted), options, readings);
                Directory.Delete(folder, recursive: true);
            }
        }
        return encrypted.Beside(plain);
    }

    private static async Task MeasureAsync(StoreProcess[] members, LoadOptions options, Readings readings)
    {
        try
        {
            StoreProcess leader = await StoreProcess.LeaderAsync(members);
            int keys = options.Keys ?? 100_000;
            foreach ((int callers, string label) in ((int, string)[])[(1, "1 caller"), (100, "100 callers")])
            {
                (double p50, _, double perSecond) = await leader.PutAsync(keys, options.Size, callers, options.Seconds);
                readings.Add($"puts, {label}", perSecond, "/s");
                readings.Add($"puts, {label}: p50", p50, "ms");
            }
        }
        finally
        {
            Array.ForEach(members, member => member.Dispose());
        }
    }
}
