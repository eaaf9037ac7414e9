using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>
/// Provides the request headers, including the user's token. The token is fetched when a server first requires one, and again when it expires.
/// </summary>
internal sealed class ClientAuthenticator(string? user, string? password, bool hasCertificate, TimeProvider time)
{
    // A login costs the server much CPU time. After this many refusals in a row, the last one stands in for further logins during the pause.
    private const int RefusalsBeforePause = 3;

    private static readonly TimeSpan LoginPause = TimeSpan.FromSeconds(1);

    private readonly AsyncMutex _tokenRenewalLock = new(Scheduler.FromTimeProvider(time));
    private (int Count, long At, Status Status) _refusals;
    private AuthHeaders _headers = new(null);
    private volatile bool _isAuthDisabled;

    public bool HasUser => user is not null;

    /// <summary>The current request headers.</summary>
    public AuthHeaders CurrentHeaders => Volatile.Read(ref _headers);

    /// <summary>Whether a server that gets these headers would use the client certificate's identity, and never ask for the user's token.</summary>
    public bool MustLogInBeforeUsing(AuthHeaders headers) => hasCertificate && HasUser && !headers.HasToken && !_isAuthDisabled;

    /// <summary>Returns the headers to use instead of the given ones. It logs in if <see cref="MustLogInBeforeUsing"/> says so.</summary>
    public async ValueTask<AuthHeaders> LogInIfNeededAsync(AuthHeaders headers, EndpointConnection connection, CancellationToken cancellationToken) =>
        MustLogInBeforeUsing(headers) ? await GetHeadersEnsuringLoginAsync(connection, cancellationToken).ConfigureAwait(false) : headers;

    /// <summary>Returns the headers for a request that cannot be retried. It logs in first if there is a user but no token.</summary>
    public async Task<AuthHeaders> GetHeadersEnsuringLoginAsync(EndpointConnection connection, CancellationToken cancellationToken)
    {
        if (HasUser && !CurrentHeaders.HasToken)
        {
            try
            {
                await RenewTokenAsync(CurrentHeaders, connection, cancellationToken).ConfigureAwait(false);
            }
            catch (RpcException error) when (error.Status.Detail == "etcdserver: authentication is not enabled")
            {
                _isAuthDisabled = true;
            }
        }
        return CurrentHeaders;
    }

    /// <summary>Fetches a new token, unless another request has already done so.</summary>
    /// <param name="rejectedHeaders">The headers whose token was rejected.</param>
    /// <param name="connection">The endpoint to log in at.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task RenewTokenAsync(AuthHeaders rejectedHeaders, EndpointConnection connection, CancellationToken cancellationToken)
    {
        using IDisposable lockHandle = await _tokenRenewalLock.AcquireAsync(cancellationToken).ConfigureAwait(false);
        if (CurrentHeaders != rejectedHeaders)
            return;
        if (_refusals.Count >= RefusalsBeforePause && time.GetElapsedTime(_refusals.At) < LoginPause)
            throw new RpcException(_refusals.Status);
        AuthenticateRequest request = new() { Name = user, Password = password };
        try
        {
            AuthenticateResponse response = await connection.AuthClient.AuthenticateAsync(
                request, cancellationToken: cancellationToken).ConfigureAwait(false);
            _refusals = default;
            Volatile.Write(ref _headers, new AuthHeaders(response.Token));
        }
        catch (RpcException refusal) when (refusal.Status.Detail == "etcdserver: authentication failed, invalid user ID or password")
        {
            _refusals = (Math.Min(_refusals.Count + 1, RefusalsBeforePause), time.GetTimestamp(), refusal.Status);
            throw;
        }
    }

    /// <summary>The headers for one token. They are shared, and must not be modified.</summary>
    internal sealed class AuthHeaders(string? token)
    {
        public bool HasToken => token is not null;

        /// <summary>Headers that make a member without a leader reject the request immediately, so that the client can fail over.</summary>
        public Metadata LeaderRequiredMetadata { get; } = CreateMetadata(token, needsLeader: true);

        /// <summary>Headers for requests that need no leader.</summary>
        public Metadata LeaderOptionalMetadata { get; } = CreateMetadata(token, needsLeader: false);

        private static Metadata CreateMetadata(string? token, bool needsLeader)
        {
            Metadata headers = [];
            if (token is not null)
                headers.Add("token", token);
            if (needsLeader)
                headers.Add("hasleader", "true");
            return headers;
        }
    }
}
