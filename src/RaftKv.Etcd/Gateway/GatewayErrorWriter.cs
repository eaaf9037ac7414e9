using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>Writes an error as JSON. It includes the fields of all etcd versions, so that scripts for any of them work.</summary>
internal static class GatewayErrorWriter
{
    public static async Task WriteAsync(HttpResponse response, Status status)
    {
        string messageJson = $"\"{JsonEncodedText.Encode(status.Detail, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";
        int code = (int)status.StatusCode;
        int httpStatus = ToHttpStatus(status.StatusCode);
        if (response.HasStarted)
        {
            string streamErrorJson =
                $$$"""{"error":{"grpc_code":{{{code}}},"http_code":{{{httpStatus}}},"code":{{{code}}},"message":{{{messageJson}}}}}""";
            await response.Body.WriteAsync(Encoding.UTF8.GetBytes(streamErrorJson + "\n")).ConfigureAwait(false);
            return;
        }
        response.StatusCode = httpStatus;
        response.ContentType = "application/json";
        byte[] body = Encoding.UTF8.GetBytes($$"""{"error":{{messageJson}},"code":{{code}},"message":{{messageJson}}}""");
        response.ContentLength = body.Length;
        await response.Body.WriteAsync(body).ConfigureAwait(false);
    }

    private static int ToHttpStatus(StatusCode code) => code switch
    {
        StatusCode.OK => 200,
        StatusCode.Cancelled => 408,
        StatusCode.InvalidArgument or StatusCode.FailedPrecondition or StatusCode.OutOfRange => 400,
        StatusCode.DeadlineExceeded => 504,
        StatusCode.NotFound => 404,
        StatusCode.AlreadyExists or StatusCode.Aborted => 409,
        StatusCode.PermissionDenied => 403,
        StatusCode.ResourceExhausted => 429,
        StatusCode.Unimplemented => 501,
        StatusCode.Unavailable => 503,
        StatusCode.Unauthenticated => 401,
        _ => 500,
    };
}
