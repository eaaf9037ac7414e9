using Grpc.Core;
using RaftKv.Client;
using RaftKv.Client.Administration;
using RaftKv.EtcdFiles.Members;

namespace RaftKv.Etcd.Clients;

/// <summary>A connection to one RaftKv or etcd server, with the few calls that tools need. It wraps a <see cref="RaftKvClient"/>.</summary>
/// <remarks>It is thread-safe. A failed call throws <see cref="IOException"/> with the member's address and its error.</remarks>
internal sealed class EtcdConnection : IDisposable
{
    private readonly RaftKvClient _client;

    /// <summary>Creates a connection. It connects on the first call.</summary>
    /// <param name="url">The member's client URL, such as <c>http://127.0.0.1:2379</c>.</param>
    /// <param name="credentials">The credentials, or null if the server requires none.</param>
    public EtcdConnection(string url, EtcdCredentials? credentials = null)
    {
        ArgumentNullException.ThrowIfNull(url);
        Url = url.Contains("://", StringComparison.Ordinal) ? url : $"http://{url}";
        Uri uri = new(Url);
        try
        {
            _client = new RaftKvClient(new RaftKvClientOptions
            {
                // Always pass the port. The default here is the scheme's port, but RaftKvClient would use etcd's.
                EndPoints = FormattableString.Invariant($"{uri.Scheme}://{uri.Host}:{uri.Port}"),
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
        catch (RaftKvException error)
        {
            throw new IOException(error.Message, error);
        }
    }

    /// <summary>The member's client URL.</summary>
    public string Url { get; }

    /// <summary>Gets the member's status.</summary>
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
            [.. (await _client.Administration.ListMembersAsync(serializable: true, cancellationToken).ConfigureAwait(false)).Select(ToMemberInfo)]);

    /// <summary>Puts a value under a key.</summary>
    public Task PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        CallAsync(() => _client.PutAsync(key, value, null, cancellationToken).AsTask());

    /// <summary>Reads a key, and returns whether it exists.</summary>
    public Task<bool> ReadAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default) =>
        CallAsync(async () => await _client.GetAsync(key, null, cancellationToken).ConfigureAwait(false) is not null);

    /// <summary>Writes a snapshot of the member's data, including its digest.</summary>
    /// <param name="destination">The stream to write to.</param>
    /// <param name="progress">Receives the number of bytes transferred and the total size. May be null.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task SaveSnapshotAsync(Stream destination, Action<long, long>? progress = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        return CallAsync(() => _client.Administration.BackupWithProgressAsync(destination, progress, cancellationToken));
    }

    /// <summary>Closes the connection.</summary>
    public void Dispose() => _client.DisposeAsync().AsTask().GetAwaiter().GetResult();

    private static EtcdMemberInfo ToMemberInfo(ClusterMember member) =>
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
            // A call that timed out has a status without a text.
            string message = refusal is { Status.Detail: "" } ? e.Message : $"{Url} responded: {refusal?.Status.Detail ?? e.Message}";
            throw new IOException(message, refusal ?? e);
        }
    }
}
