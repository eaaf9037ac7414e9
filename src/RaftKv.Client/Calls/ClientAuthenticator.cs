using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>
/// Provides the request headers, including the user's token. The token is fetched when a server first requires one, and again when it expires.
/// </summary>
internal sealed class ClientAuthenticator(string? user, string? password, bool hasCertificate, Scheduler scheduler)
{
    private readonly AsyncMutex _tokenRenewalLock = new(scheduler);
    private AuthHeaders _headers = new(null);
    private volatile bool _isAuthDisabled;

    public bool HasUser => user is not null;

    /// <summary>The current request headers.</summary>
    public AuthHeaders CurrentHeaders => Volatile.Read(ref _headers);

    /// <summary>Whether a server that gets these headers would use the client certificate's identity, and never ask for the user's token.</summary>
    public bool MustLogInBeforeUsing(AuthHeaders headers) => hasCertificate && HasUser && !headers.HasToken && !_isAuthDisabled;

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
        AuthenticateRequest request = new() { Name = user, Password = password };
        AuthenticateResponse response = await connection.AuthClient.AuthenticateAsync(
            request, cancellationToken: cancellationToken).ConfigureAwait(false);
        Volatile.Write(ref _headers, new AuthHeaders(response.Token));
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
