using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using Kind = RaftKv.Etcd.Wire.Permission.Types.Type;

namespace RaftKv.Etcd.Users;

/// <summary>Checks the permissions of a call's user. While authentication is disabled, only confidential keys are protected.</summary>
internal sealed class AccessChecker(
    AuthStore authStore, IAuthTokenProvider tokenProvider, AnonymousClientGuard anonymousGuard, ConfidentialKeyGuard confidentialKeyGuard,
    IOptions<EtcdApiOptions> options)
{
    private const string BearerPrefix = "Bearer ";

    // The user who opened a stream, captured when the stream was admitted. Checks use it instead of the call's credentials.
    private User? _streamUser;

    // The caller of the one request that this instance checks. It is resolved again only after users or roles have changed.
    private bool _remembersCaller;
    private (AuthData Data, Caller Caller)? _caller;

    /// <summary>An object that is replaced whenever users, roles or the state of authentication change.</summary>
    public object AuthStateMarker => authStore.Current;

    /// <summary>The name of the user that <see cref="BindToStreamUser"/> captured, even if that user has been deleted since.</summary>
    public string? StreamUserName => _streamUser?.Name.ToStringUtf8();

    /// <summary>Whether authentication is enabled.</summary>
    public bool IsAuthEnabled => authStore.Current.Enabled;

    /// <summary>Requires an authenticated user.</summary>
    public void RequireAuthenticatedUser(ServerCallContext context)
    {
        AuthData data = authStore.Current;
        if (data.Enabled)
            Authenticate(data, context);
    }

    /// <summary>Requires a user with the role root.</summary>
    public void RequireRoot(ServerCallContext context)
    {
        AuthData data = authStore.Current;
        if (data.Enabled && !Authenticate(data, context).User.Roles.Contains(AuthStore.RootName))
            throw EtcdErrorStatus.PermissionDenied.ToException();
    }

    /// <summary>Requires a permission for a range of keys.</summary>
    public void RequirePermission(ServerCallContext context, Kind permission, ByteString key, ByteString rangeEnd)
    {
        AuthData data = authStore.Current;
        if (!data.Enabled)
        {
            anonymousGuard.RejectIfDenied(context);
            confidentialKeyGuard.RequireAccess(context, key, rangeEnd);
        }
        else if (!KeyPermissionChecker.IsAllowed(data, AuthenticateForKeys(data, context), permission, key, rangeEnd))
        {
            throw EtcdErrorStatus.PermissionDenied.ToException();
        }
    }

    /// <summary>Whether the caller is root, is the given user, or has the given role. Always true while authentication is disabled.</summary>
    public bool IsRootOrUserOrHasRole(ServerCallContext context, string? user, string? role)
    {
        AuthData data = authStore.Current;
        if (!data.Enabled)
            return true;
        User caller = Authenticate(data, context).User;
        return caller.Roles.Contains(AuthStore.RootName) || caller.Name.ToStringUtf8() == user || (role is not null && caller.Roles.Contains(role));
    }

    /// <summary>
    /// Returns the checks for the rest of a stream. They fail once its user is deleted, has a new password or lacks the permission. As in etcd, they
    /// do not fail because the stream's token has expired.
    /// </summary>
    public AccessChecker BindToStreamUser(ServerCallContext context) =>
        new(authStore, tokenProvider, anonymousGuard, confidentialKeyGuard, options)
        {
            _streamUser = FindCaller(context) is (var user, IsOutdated: false) ? user : null,
        };

    /// <summary>Returns the checks for one request, which share the verification of its credentials. They are not thread-safe.</summary>
    public AccessChecker ForOneRequest() =>
        new(authStore, tokenProvider, anonymousGuard, confidentialKeyGuard, options) { _streamUser = _streamUser, _remembersCaller = true };

    /// <summary>Whether the caller may access all keys, as root may.</summary>
    public bool HasPermissionForAllKeys(ServerCallContext context) => authStore.Current is { Enabled: true } data
        ? AuthenticateForKeys(data, context).Roles.Contains(AuthStore.RootName)
        : !confidentialKeyGuard.IsClientRestricted(context);

    /// <summary>Whether the user has a permission for all keys from the first to the last.</summary>
    public bool HasPermissionForSpan(ServerCallContext context, Kind permission, ReadOnlySpan<byte> firstKey, ReadOnlySpan<byte> lastKey) =>
        authStore.Current is { Enabled: true } data && KeyPermissionChecker.IsAllowed(
            data, AuthenticateForKeys(data, context), permission, ByteString.CopyFrom(firstKey), ByteString.CopyFrom([.. lastKey, 0]));

    /// <summary>Returns the call's user, or null if it has none. A call that needs a user fails at its own check.</summary>
    public User? FindUser(ServerCallContext context) => FindCaller(context)?.User;

    /// <summary>Whether a call was rejected only because its token has expired.</summary>
    public bool HasExpiredToken(ServerCallContext context) =>
        TokenOf(context) is { } token && tokenProvider.IsAuthenticButExpired(authStore.Current, token);

    private static string? TokenOf(ServerCallContext context) => (context.GetHeader("token") ?? context.GetHeader("authorization")) switch
    {
        null or "" => null,
        var token => token.StartsWith(BearerPrefix, StringComparison.Ordinal) ? token[BearerPrefix.Length..] : token,
    };

    private Caller? FindCaller(ServerCallContext context)
    {
        try
        {
            return authStore.Current is { Enabled: true } data ? Authenticate(data, context) : null;
        }
        catch (Exception e) when (e is RpcException or RaftKvException)
        {
            return null;
        }
    }

    private User AuthenticateForKeys(AuthData data, ServerCallContext context) =>
        Authenticate(data, context) is (var user, IsOutdated: false) ? user : throw EtcdErrorStatus.AuthRevisionOld.ToException();

    private Caller Authenticate(AuthData data, ServerCallContext context)
    {
        if (_caller is var (callerData, caller) && ReferenceEquals(callerData, data))
            return caller;
        Caller resolved = ResolveCaller(data, context);
        if (_remembersCaller)
            _caller = (data, resolved);
        return resolved;
    }

    private Caller ResolveCaller(AuthData data, ServerCallContext context)
    {
        if (_streamUser is not null)
        {
            return new(data.Users.FirstOrDefault(user => user.Name == _streamUser.Name && user.Password == _streamUser.Password)
                ?? throw EtcdErrorStatus.InvalidToken.ToException());
        }
        if (TokenOf(context) is { } token)
        {
            (string name, bool isOutdated) = tokenProvider.ResolveUser(data, token) ?? throw EtcdErrorStatus.InvalidToken.ToException();
            return new(AuthStore.FindUser(data, name) ?? throw EtcdErrorStatus.InvalidToken.ToException(), isOutdated);
        }
        // Fall back to the common name of the client's certificate. This applies only to gRPC, not to the JSON gateway.
        if (options.Value.TakesUsersFromCertificates && context.GetHeader(JsonGatewayCallContext.GatewayMarkerKey) is null
            && context.ResolveHttpContext().Connection.ClientCertificate is { } certificate && CommonNameReader.Read(certificate) is { } commonName)
        {
            return new(AuthStore.FindUser(data, commonName) ?? throw EtcdErrorStatus.PermissionDenied.ToException());
        }
        throw EtcdErrorStatus.UserNameEmpty.ToException();
    }

    private readonly record struct Caller(User User, bool IsOutdated = false);
}
