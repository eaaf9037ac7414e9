namespace RaftKv.Load.Server;

/// <summary>
/// The same experiment with a cluster of raftkv and then with one of etcd. Only one runs at a time, so that work which a server puts off falls
/// into its own figures.
/// </summary>
internal abstract class ServerComparison : IMeasurement
{
    public abstract string Name { get; }

    protected virtual ClusterSetup Setup => new();

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        List<Figure> failures = [];
        Readings? own = await TryAsync(options.RaftKv);
        Readings? peer = await TryAsync(own is null ? options.Server : options.Etcd);
        return [.. own?.Beside(peer) ?? peer!.AsPeer(), .. failures];

        async Task<Readings?> TryAsync(ServerProgram? program)
        {
            if (program is null || (options.Only ?? program.Name) != program.Name)
                return null;
            Readings readings = new(program.Name);
            try
            {
                using ServerCluster cluster = await ServerCluster.StartAsync(program, Path.Combine(directory, program.Name), Setup);
                if (options.PrintsThreads)
                    Console.WriteLine($"  {program.Name}: leader {cluster.Leader.Id} of {string.Join(',', cluster.Members.Select(one => one.Id))}");
                await MeasureAsync(cluster, options, readings);
            }
            catch (Exception e)
            {
                // What was measured until then still holds, as with a server that cannot bear the highest rate.
                Console.Error.WriteLine(e);
                failures.Add(Figure.Failure($"{Name} with {program.Name}", e.Message));
            }
            return readings;
        }
    }

    /// <summary>Adds the figures of a cluster that has just started.</summary>
    protected abstract Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings);
}
