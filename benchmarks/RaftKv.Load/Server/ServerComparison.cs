namespace RaftKv.Load.Server;

/// <summary>
/// The same experiment with a cluster of raftkv and then with one of etcd. Only one runs at a time, so that work which a server puts off falls
/// into its own figures.
/// </summary>
internal abstract class ServerComparison : IMeasurement
{
    public abstract string Name { get; }

    public bool IsOnlyClient => true;

    protected virtual ClusterSetup Setup => new();

    /// <summary>Whether <see cref="MeasureAsync"/> makes one run. The servers then take turns, each time with a new cluster.</summary>
    protected virtual bool Alternates => false;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        List<Figure> failures = [];
        Dictionary<ServerProgram, Readings> servers = options.Servers.ToDictionary(program => program, program => new Readings(program.Name));
        for (int run = 0; run < (Alternates ? options.Runs : 1); run++)
        {
            foreach ((ServerProgram program, Readings readings) in servers)
                await TryAsync(program, readings);
        }
        Readings[] all = [.. servers.Values];
        return [.. options.Only == ServerProgram.EtcdName ? all[0].AsPeer() : all[0].Beside(all[1..]), .. failures];

        async Task TryAsync(ServerProgram program, Readings readings)
        {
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
        }
    }

    /// <summary>Adds the figures of a cluster that has just started.</summary>
    protected abstract Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings);
}
