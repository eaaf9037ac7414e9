using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Admits only browser users with the role root. While authentication is disabled, it admits everyone.</summary>
/// <remarks>
/// The browser prompts for a name and a password. A cookie then holds a token, which avoids a slow password check on every request.
/// </remarks>
internal sealed class RootGate(AuthStore auth, ITokens tokens, SignIn signIn)
{
    private const string Cookie = "raftkv-token";
    private const string Scheme = "Basic ";

    /// <summary>Passes the request on, or responds with 401 to ask for credentials.</summary>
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
            // Users or roles changed after the token was issued, so the password must be checked again.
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
            // Do not reveal whether the name or the password was wrong.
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
