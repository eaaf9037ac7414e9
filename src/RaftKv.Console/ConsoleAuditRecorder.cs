using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using RaftKv.Audit;

namespace RaftKv.WebConsole;

/// <summary>Records the console's requests in the audit trail. A request's query and body describe its target.</summary>
internal sealed class ConsoleAuditRecorder(AuditTrail trail)
{
    private const int RefusedBodyBytesMax = 128 * 1024;

    private static readonly object RequestBodyContextKey = new();

    /// <summary>Saves the request body for the audit trail, as the handler parsed it.</summary>
    public static void SaveBody(HttpContext context, JsonElement body) => context.Items[RequestBodyContextKey] = body;

    /// <summary>Reads the body of a change that is refused before its handler runs, so that the trail shows what was attempted.</summary>
    public static async Task SaveRefusedBodyAsync(HttpContext context)
    {
        byte[] body = new byte[Math.Min(context.Request.ContentLength ?? RefusedBodyBytesMax, RefusedBodyBytesMax)];
        try
        {
            int length = await context.Request.Body.ReadAtLeastAsync(body, body.Length, throwOnEndOfStream: false, context.RequestAborted)
                .ConfigureAwait(false);
            using JsonDocument document = JsonDocument.Parse(body.AsMemory(0, length));
            // Invalid UTF-8 in a string is only found when the string is read.
            new AuditTargetBuilder().AddJson(document.RootElement);
            SaveBody(context, document.RootElement.Clone());
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or IOException or OperationCanceledException)
        {
            // The refusal is recorded without a target.
        }
    }

    /// <summary>Records a request that has ended.</summary>
    /// <param name="context">The request.</param>
    /// <param name="failure">What its handler threw, or null.</param>
    public void RecordRequest(HttpContext context, Exception? failure)
    {
        HttpRequest request = context.Request;
        AuditEntry entry = new("console", $"{request.Method} {request.PathBase}{request.Path}", HttpCallerIdentity.RemoteAddressOf(context))
        {
            User = HttpCallerIdentity.UserOf(context),
        };
        // Compare names case-insensitively, as ASP.NET Core does. Otherwise a client could change the case to keep a parameter out of the audit
        // trail.
        foreach ((string name, StringValues text) in request.Query.Where(static parameter => parameter.Key.All(char.IsAsciiLetter)))
        {
            string field = string.Concat(name.Select(char.ToLowerInvariant));
            if (field is "keyid" or "prefixid")
                entry.Target.AddTextOrBase64Key(field[..^"id".Length], text.ToString());
            else
                entry.Target.AddTextIfLoggable(field, Encoding.UTF8.GetBytes(text.ToString()));
        }
        if (context.Items[RequestBodyContextKey] is JsonElement body)
            entry.Target.AddJson(body);
        int status = context.Response.StatusCode;
        if (status == StatusCodes.Status403Forbidden)
            trail.Record(entry, AuditResult.Denied, $"HTTP {status}");
        else if (failure is RaftKvException || (failure is not null && status < StatusCodes.Status400BadRequest))
            trail.Record(entry, failure);
        else if (status >= StatusCodes.Status400BadRequest)
            trail.Record(entry, AuditResult.Failed, $"HTTP {status}");
        else
            trail.Record(entry, AuditResult.Succeeded);
    }
}
