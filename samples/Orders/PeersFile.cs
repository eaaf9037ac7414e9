using System.Net;
using RaftKv.Node;

namespace RaftKv.Samples.Orders;

/// <summary>
/// Discovers the replicas from a file with one address per line, as tools like consul-template write it. With DNS, Peers is enough.
/// </summary>
internal sealed class PeersFile(string path) : IPeerSource
{
    /// <summary>The setting that names the file.</summary>
    public const string Setting = "PeersFile";

    public Task<IReadOnlyList<EndPoint>> FindAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<EndPoint>>([.. File.ReadAllLines(path).Select(IPEndPoint.Parse)]);
}
