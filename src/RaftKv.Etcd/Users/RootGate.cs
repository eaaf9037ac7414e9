using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Lets browsers in whose user has the role root; everybody while users do not count.</summary>
/// <remarks>The browser asks for name and password. A cookie spares it and the server the check for each of its requests.</remarks>
internal sealed class RootGate(AuthStore auth, ITokens tokens, SignIn signIn)
{
    private const string Cookie = "raftkv-token";
    private const string Scheme = "Basic ";

    /// <summary>Answers a request, or asks who is there.</summary>
    public async Task PassAsync(HttpContext context, RequestDelegate next)
    {
        AuthData data = auth.Current;
        if (!data.Enabled || IsRoot(data, context.Request.Cookies[Cookie]) || await TrySignInAsync(data, context).ConfigureAwait(false))
        {
            await next(context).ConfigureAwait(false);
            return;
        }
        context.Response.StatusCode = StatusCodes.Status401Unauthorized;
        context.Response.Headers.WWWAuthenticate = "Basic realm=\"raftkv\", charset=\"UTF-8\"";
        context.Response.Headers.CacheControl = "no-store";
        await context.Response.WriteAsync("Log in as a user with the role root.\n").ConfigureAwait(false);
    }

    private bool IsRoot(AuthData data, string? token)
    {
        try
        {
            return !string.IsNullOrEmpty(token) && tokens.Read(data, token) is { } name
                && AuthStore.FindUser(data, name)?.Roles.Contains(AuthStore.Root) == true;
        }
        catch (RpcException)
        {
            // Rights have changed since it was issued, so the password counts again.
            return false;
        }
    }

    private async Task<bool> TrySignInAsync(AuthData data, HttpContext context)
    {
        if (ReadPassword(context.Request.Headers.Authorization.ToString()) is not var (name, password))
            return false;
        try
        {
            string token = await signIn.IssueAsync(name, password, context.RequestAborted).ConfigureAwait(false);
            if (!IsRoot(data, token))
                return false;
            CookieOptions options = new() { HttpOnly = true, IsEssential = true, SameSite = SameSiteMode.Strict, Secure = context.Request.IsHttps };
            context.Response.Cookies.Append(Cookie, token, options);
            return true;
        }
        catch (RpcException)
        {
            // Wrong; which of both it was is nobody's business.
            return false;
        }
    }

    private static (string Name, string Password)? ReadPassword(string header)
    {
        byte[] decoded = new byte[header.Length];
        if (!header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            || !Convert.TryFromBase64String(header[Scheme.Length..], decoded, out int length))
            return null;
        string both = Encoding.UTF8.GetString(decoded, 0, length);
        int colon = both.IndexOf(':', StringComparison.Ordinal);
        return colon < 0 ? null : (both[..colon], both[(colon + 1)..]);
    }
}
