using System.Reflection;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace RaftKv.WebConsole;

/// <summary>Serves the console's static files, which are embedded in the assembly.</summary>
internal static class StaticFileEndpoints
{
    private const string ResourcePrefix = "Page/";
    private const string IndexFileName = "index.html";

    // The policy forbids external resources and requests, framing by other pages, and inline scripts that user data could inject.
    private const string ContentSecurityPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; frame-src 'self'; "
        + "form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

    public static void Map(RouteGroupBuilder console)
    {
        Assembly assembly = typeof(StaticFileEndpoints).Assembly;
        foreach (string resourceName in assembly.GetManifestResourceNames().Where(
            resourceName => resourceName.StartsWith(ResourcePrefix, StringComparison.Ordinal)))
        {
            using Stream stream = assembly.GetManifestResourceStream(resourceName)!;
            byte[] content = new byte[stream.Length];
            stream.ReadExactly(content);
            string fileName = resourceName[ResourcePrefix.Length..];
            string etag = $"\"{Convert.ToHexStringLower(SHA256.HashData(content).AsSpan(0, 8))}\"";
            console.MapGet(fileName == IndexFileName ? "" : fileName, context => SendAsync(context, fileName, content, etag));
        }
    }

    private static Task SendAsync(HttpContext context, string fileName, byte[] content, string etag)
    {
        HttpResponse response = context.Response;
        if (fileName == IndexFileName && context.Request.Path.Value is { } path && !path.EndsWith('/'))
        {
            // The page uses relative URLs so that it works under any path. They need the trailing slash.
            response.Redirect($"{context.Request.PathBase}{context.Request.Path}/{context.Request.QueryString}");
            return Task.CompletedTask;
        }
        response.Headers.ContentSecurityPolicy = ContentSecurityPolicy;
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers["Referrer-Policy"] = "same-origin";
        response.Headers.CacheControl = "no-cache";
        response.Headers.ETag = etag;
        if (context.Request.Headers.IfNoneMatch == etag)
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return Task.CompletedTask;
        }
        response.ContentType = Path.GetExtension(fileName) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".js" => "text/javascript; charset=utf-8",
            _ => "image/svg+xml",
        };
        response.ContentLength = content.Length;
        return response.Body.WriteAsync(content, context.RequestAborted).AsTask();
    }
}
