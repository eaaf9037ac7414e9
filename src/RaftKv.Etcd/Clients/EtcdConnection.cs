using Grpc.Core;
using RaftKv.Client;
using RaftKv.Client.Administration;
using RaftKv.EtcdFiles.Members;

namespace RaftKv.Etcd.Clients;

/// <summary>A <see cref="RaftKvClient"/> for one member, of this server or of an etcd, with the few calls that tools need.</summary>
/// <remarks>
/// It may be used from many threads. Calls fail with <see cref="IOException"/>, whose message names the member and what it answered.
/// </remarks>
public sealed class EtcdConnection : IDisposable
{
    private readonly RaftKvClient _client;

    /// <summary>Prepares a connection.</summary>
    /// <param name="url">Where the member serves clients, such as <c>http://127.0.0.1:2379</c>.</param>
    /// <param name="credentials">Null for a server that asks for none.</param>
    public EtcdConnection(string url, EtcdCredentials? credentials = null)
    {
        ArgumentNullException.ThrowIfNull(url);
        Url = url.Contains("://", StringComparison.Ordinal) ? url : $"http://{url}";
        Uri place = new(Url);
        try
        {
            _client = new RaftKvClient(new RaftKvClientOptions
            {
                // Without a port it is that of the scheme here, and etcd's there.
                EndPoints = FormattableString.Invariant($"{place.Scheme}://{place.Host}:{place.Port}"),
                TrustedCaFile = credentials?.TrustedRootsFile,
                CertificateFile = credentials?.CertificateFile,
                KeyFile = credentials?.CertificateFile is { } certificate ? credentials.KeyFile ?? certificate : null,
                User = credentials?.User,
                Password = credentials?.User is null ? null : credentials.Password,
                RequestTimeout = TimeSpan.FromSeconds(5),
                ConnectTimeout = TimeSpan.FromSeconds(5),
                AnswerBytesMax = int.MaxValue,
            });
        }
        catch (RaftKvException mistake)
        {
            throw new IOException(mistake.Message, mistake);
        }
    }

    /// <summary>Where the member serves clients.</summary>
    public string Url { get; }

    /// <summary>Asks the member about itself.</summary>
    public Task<EtcdMemberReport> GetStatusAsync(CancellationToken cancellationToken = default) => CallAsync(async () =>
    {
        EndPointStatus status = (await _client.Administration.GetStatusAsync(waits: false, cancellationToken).ConfigureAwait(false))[0];
        return status.Failure is { } failure ? throw failure : new EtcdMemberReport(
            status.ClusterId, status.MemberId, status.Version, status.LeaderId, status.Term, status.Applied, status.Revision, status.StoreBytes,
            status.StoreBytesUsed, status.IsLearner, status.Errors);
    });

    /// <summary>Lists the members.</summary>
    public Task<IReadOnlyList<EtcdMemberInfo>> ListMembersAsync(CancellationToken cancellationToken = default) =>
        CallAsync<IReadOnlyList<EtcdMemberInfo>>(async () =>
            [.. (await _client.Administration.ListMembersAsync(serializable: true, cancellationToken).ConfigureAwait(false)).Select(Describe)]);

    /// <summary>Puts a value under a key.</summary>
    public Task PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        CallAsync(() => _client.PutAsync(key, value, null, cancellationToken).AsTask());

    /// <summary>Reads a key; whether it is there.</summary>
    public Task<bool> ReadAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default) =>
        CallAsync(async () => await _client.GetAsync(key, null, cancellationToken).ConfigureAwait(false) is not null);

    /// <summary>Writes a snapshot of what the member has, digest included.</summary>
    /// <param name="destination">Takes it.</param>
    /// <param name="progress">Hears how many bytes of how many have come; null for none.</param>
    /// <param name="cancellationToken">Gives up.</param>
    public Task SaveSnapshotAsync(Stream destination, Action<long, long>? progress = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        return CallAsync(() => _client.Administration.BackupWithProgressAsync(destination, progress, cancellationToken));
    }

    /// <summary>Closes it.</summary>
    public void Dispose() => _client.DisposeAsync().AsTask().GetAwaiter().GetResult();

    private static EtcdMemberInfo Describe(ClusterMember member) =>
        new() { Id = member.Id, Name = member.Name, PeerUrls = member.PeerUrls, ClientUrls = member.ClientUrls, IsLearner = member.IsLearner };

    private async Task<T> CallAsync<T>(Func<Task<T>> call)
    {
        try
        {
            return await call().ConfigureAwait(false);
        }
        catch (Exception e) when (e is RaftKvException or InvalidRequestException or InvalidDataException)
        {
            RpcException? refusal = e.InnerException as RpcException;
            throw new IOException($"{Url} answered: {refusal?.Status.Detail ?? e.Message}", refusal ?? e);
        }
    }
}
