using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Audit;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Admits only browser users with the role root.</summary>
/// <remarks>
/// The browser prompts for a name and a password. A cookie then holds a token, which avoids a slow password check on every request.
/// </remarks>
internal sealed class RootLoginMiddleware(
    AuthStore authStore, IAuthTokenProvider tokenProvider, PasswordAuthenticator authenticator, KeyValueStore store, ILoggerFactory loggers,
    BrowserRequestPolicy browserPolicy, AnonymousClientGuard anonymousGuard, IOptions<EtcdApiOptions> apiOptions)
{
    private const string CookieName = "raftkv-token";
    private const string BasicSchemePrefix = "Basic ";

    private readonly AuditTrail _audit = store.CreateAuditTrail(loggers);

    /// <summary>Passes the request on, or responds with 401 to ask for credentials.</summary>
    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        AuthData data = authStore.Current;
        if (!data.Enabled)
        {
            await ServeWithoutUsersAsync(context, next).ConfigureAwait(false);
            return;
        }
        if ((FindRootUser(data, context.Request.Cookies[CookieName]) ?? await SignInAsync(data, context).ConfigureAwait(false)) is { } user)
        {
            context.Items[AuditEntry.UserNameHttpItemKey] = user;
            await next(context).ConfigureAwait(false);
            return;
        }
        context.Response.StatusCode = StatusCodes.Status401Unauthorized;
        context.Response.Headers.WWWAuthenticate = "Basic realm=\"raftkv\", charset=\"UTF-8\"";
        context.Response.Headers.CacheControl = "no-store";
        await context.Response.WriteAsync("Log in as a user with the role root.\n").ConfigureAwait(false);
    }

    private Task ServeWithoutUsersAsync(HttpContext context, RequestDelegate next)
    {
        string? refusal = !apiOptions.Value.AllowsAnonymousClients
            ? "This path is only for users with the role root. Add such a user, and run 'etcdctl auth enable'."
            : anonymousGuard.FindRefusal(context)
                ?? (context.Connection.ClientCertificate is null ? browserPolicy.HostNames.FindRefusal(context.Request) : null);
        if (refusal is null)
            return next(context);
        (context.Response.StatusCode, context.Response.ContentType) = (StatusCodes.Status403Forbidden, "text/plain; charset=utf-8");
        return context.Response.WriteAsync($"{refusal}\n");
    }

    // Returns the token's user if that user has the role root.
    private string? FindRootUser(AuthData data, string? token)
    {
        try
        {
            return !string.IsNullOrEmpty(token) && tokenProvider.ResolveUser(data, token) is (var name, IsOutdated: false)
                && AuthStore.FindUser(data, name)?.Roles.Contains(AuthStore.RootName) == true ? name : null;
        }
        catch (RpcException)
        {
            // Users or roles changed after the token was issued, so the password must be checked again.
            return null;
        }
    }

    private async Task<string?> SignInAsync(AuthData data, HttpContext context)
    {
        if (ParseCredentials(context.Request.Headers.Authorization.ToString()) is not var (name, password))
            return null;
        bool isAdmitted = await TryLogInAndSetCookieAsync(data, context, name, password).ConfigureAwait(false);
        AuditEntry entry = new("console", "sign-in", HttpCallerIdentity.RemoteAddressOf(context)) { User = isAdmitted ? name : null };
        entry.Target.AddTextIfLoggable("name", Encoding.UTF8.GetBytes(name));
        _audit.Record(entry, isAdmitted ? AuditResult.Succeeded : AuditResult.Denied);
        return isAdmitted ? name : null;
    }

    private async Task<bool> TryLogInAndSetCookieAsync(AuthData data, HttpContext context, string name, string password)
    {
        try
        {
            string token = await authenticator.IssueTokenAsync(name, password, context.RequestAborted).ConfigureAwait(false);
            if (FindRootUser(data, token) is null)
                return false;
            // An HTTP/2 client chooses its scheme, so the scheme can only add the restriction, as behind a proxy that ends TLS.
            bool isSecure = context.Features.Get<ITlsHandshakeFeature>() is not null || context.Request.IsHttps;
            CookieOptions options = new() { HttpOnly = true, IsEssential = true, SameSite = SameSiteMode.Strict, Secure = isSecure };
            context.Response.Cookies.Append(CookieName, token, options);
            return true;
        }
        catch (RpcException)
        {
            // Do not reveal whether the name or the password was wrong.
            return false;
        }
    }

    private static (string Name, string Password)? ParseCredentials(string header)
    {
        byte[] decodedBytes = new byte[header.Length];
        if (!header.StartsWith(BasicSchemePrefix, StringComparison.OrdinalIgnoreCase)
            || !Convert.TryFromBase64String(header[BasicSchemePrefix.Length..], decodedBytes, out int length))
            return null;
        string credentials = Encoding.UTF8.GetString(decodedBytes, 0, length);
        int colonIndex = credentials.IndexOf(':', StringComparison.Ordinal);
        return colonIndex < 0 ? null : (credentials[..colonIndex], credentials[(colonIndex + 1)..]);
    }
}
