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
        // The client's threads would otherwise spin on the processors that the servers need. The pool reads this when it is first used.
        AppContext.SetData("System.Threading.ThreadPool.UnfairSemaphoreSpinLimit", "0");
        Readings? own = await MeasureAsync(options.RaftKv, options, directory);
        Readings? peer = await MeasureAsync(options.Etcd, options, directory);
        return own?.Beside(peer) ?? peer?.AsPeer(ServerProgram.EtcdName) ?? throw new FileNotFoundException("etcd is not on the PATH: use --etcd.");
    }

    /// <summary>Adds the figures of a cluster that has just started.</summary>
    protected abstract Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings);

    private async Task<Readings?> MeasureAsync(ServerProgram? program, LoadOptions options, string directory)
    {
        if (program is null || (options.Only ?? program.Name) != program.Name)
            return null;
        using ServerCluster cluster = await ServerCluster.StartAsync(program, Path.Combine(directory, program.Name), Setup);
        if (options.PrintsThreads)
            Console.WriteLine($"  {program.Name}: leader {cluster.Leader.Id} of {string.Join(',', cluster.Members.Select(member => member.Id))}");
        Readings readings = new();
        await MeasureAsync(cluster, options, readings);
        return readings;
    }
}
