using System.Net;
using System.Net.Sockets;

namespace RaftKv.Node.Workers;

/// <summary>Queries a peer source and resolves its host names. Blocks the calling thread.</summary>
/// <param name="source">The peer source.</param>
/// <param name="family">The only address family that this node listens on, or null for both.</param>
/// <param name="clock">The clock.</param>
internal sealed class PeerResolver(IPeerSource source, AddressFamily? family, TimeProvider clock)
{
    private const int FailureMessageLengthMax = 500;
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(5);

    // A call that ignores cancellation is awaited again, so a hung source leaks one call instead of one per lookup.
    private Task<IReadOnlyList<EndPoint>>? _pendingQuery;

    /// <summary>Looks up the peers' addresses. Never throws.</summary>
    /// <returns>The addresses, and a description of any failure that may have left the list incomplete (empty if none).</returns>
    public (IReadOnlyList<string> Addresses, string Failure) LookUpPeerAddresses(CancellationToken stopping)
    {
        using CancellationTokenSource timeoutSource = new(LookupTimeout, clock);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, stopping);
        List<string> addresses = [];
        string failure = "";
        try
        {
            foreach (EndPoint endPoint in QuerySource(linkedCancellation.Token))
            {
                try
                {
                    addresses.AddRange(Resolve(endPoint).Select(MemberEndPoint.Format));
                }
                catch (SocketException e)
                {
                    failure = $"the name {((DnsEndPoint)endPoint).Host} cannot be resolved ({e.Message})";
                }
            }
        }
        catch (Exception e)
        {
            // The source is application code, so it may throw anything.
            string reason = e is OperationCanceledException ? "it did not respond in time" : e.GetBaseException().Message;
            failure = $"PeerSource failed ({reason})";
        }

        return (addresses, failure.Length > FailureMessageLengthMax ? failure[..FailureMessageLengthMax] : failure);
    }

    private IReadOnlyList<EndPoint> QuerySource(CancellationToken token)
    {
        Task<IReadOnlyList<EndPoint>> queryTask = _pendingQuery is { IsCompleted: false } ? _pendingQuery : _pendingQuery = source.FindAsync(token);
        queryTask.Wait(token);
        return queryTask.Result;
    }

    // Prefers one address family. A name with both IPv4 and IPv6 addresses would list each replica twice, and a replica may listen on only one.
    private IEnumerable<IPEndPoint> Resolve(EndPoint endPoint)
    {
        if (endPoint is not DnsEndPoint dnsEndPoint)
            return [(IPEndPoint)endPoint];
        IPAddress[] resolvedAddresses = Dns.GetHostAddresses(dnsEndPoint.Host);
        IPAddress[] preferredAddresses = [.. resolvedAddresses.Where(address => address.AddressFamily == (family ?? AddressFamily.InterNetwork))];
        return (preferredAddresses.Length > 0 ? preferredAddresses : resolvedAddresses).Select(address => new IPEndPoint(address, dnsEndPoint.Port));
    }
}
