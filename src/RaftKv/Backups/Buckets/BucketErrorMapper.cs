using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Xml;

namespace RaftKv.Backups.Buckets;

/// <summary>Translates the failure of a request into one sentence, and into an exception type that shows whether a retry can help.</summary>
/// <remarks>The SDK's exception is never the inner exception, because it can quote the request and its signature.</remarks>
internal static class BucketErrorMapper
{
    /// <param name="messagePrefix">What failed, such as "Cannot list s3://bucket".</param>
    /// <param name="status">The HTTP status of the response.</param>
    /// <param name="code">The service's error code.</param>
    public static Exception FromResponse(string messagePrefix, int status, string? code) => (status, code) switch
    {
        (_, "NoSuchKey" or "BlobNotFound") => new FileNotFoundException($"{messagePrefix}: the file does not exist."),
        (_, "InvalidObjectState" or "BlobArchived" or "BlobBeingRehydrated") => new InvalidDataException(
            $"it is in an archive tier ({code}). Rehydrate the file to read it, and exclude the backups from archiving lifecycle rules"),
        (429 or 503, _) => new IOException($"{messagePrefix}: the service is throttling requests or is unavailable ({status} {code})."),
        (408 or (>= 500 and not 501), _) or (_, "RequestTimeout") => new IOException($"{messagePrefix}: the service responded with {status} {code}."),
        _ => new TargetRefusedException($"{messagePrefix}: {DescribeErrorResponse(status, code)}"),
    };

    /// <summary>Translates a failure without a response, such as a broken connection or missing credentials.</summary>
    public static IOException FromClientFailure(string messagePrefix, Exception failure)
    {
        List<Exception> exceptionChain = [];
        for (Exception? exception = failure; exception is not null; exception = exception.InnerException)
            exceptionChain.Add(exception);
        if (exceptionChain.Find(static exception => exception is AuthenticationException) is { } tlsFailure)
            return new TargetRefusedException($"{messagePrefix}: the TLS handshake failed: {DescribeTlsFailure(tlsFailure)}");
        if (exceptionChain.Exists(static exception => exception is XmlException))
            return new IOException($"{messagePrefix}: the service's response is cut off or malformed.");
        Exception cause = (failure as AggregateException)?.InnerException ?? failure;
        // The HTTP client's message often only refers to its inner exception. A socket's error lacks the address, which the client's message adds.
        if (exceptionChain.Find(static exception => exception is HttpRequestException) is { InnerException: { } inner and not SocketException })
            cause = inner;
        string message = $"{messagePrefix}: {RedactedMessageOf(cause)}.";
        bool isNetworkError = exceptionChain.Exists(static exception =>
            exception is IOException or HttpRequestException or SocketException or TimeoutException or OperationCanceledException);
        return isNetworkError ? new IOException(message) : new TargetRefusedException(message);
    }

    private static string RedactedMessageOf(Exception failure) => UrlRedactor.RedactAllUrls(failure.Message.ReplaceLineEndings(" ")).TrimEnd('.');

    // Only the message tells why a certificate was rejected. It includes the names of the chain's errors in every language.
    private static string DescribeTlsFailure(Exception failure)
    {
        string cause = RedactedMessageOf(failure.GetBaseException());
        return cause.Contains(nameof(X509ChainStatusFlags.UntrustedRoot), StringComparison.Ordinal)
            || cause.Contains(nameof(X509ChainStatusFlags.PartialChain), StringComparison.Ordinal)
            ? $"{cause}. Install the package ca-certificates, or add the service's CA to the system's root certificates."
            : $"{cause}. Check the URL's scheme, host and port, and the names and dates in the service's certificate.";
    }

    private static string DescribeErrorResponse(int status, string? code) => (status, code) switch
    {
        (_, "NoSuchBucket") => "the bucket does not exist. Create it, or correct the URL.",
        (_, "ContainerNotFound") => "the container does not exist. Create it, or correct the URL.",
        (_, "PermanentRedirect" or "AuthorizationHeaderMalformed") => $"the request went to the wrong region ({code}). Set the bucket's region.",
        (_, "SecondLevelDomainForbidden" or "PathStyleDomainForbidden" or "VirtualHostDomainRequired" or "InvalidPathAccess") =>
            $"the service needs the bucket in the host name ({code}). Add addressing=virtual to the URL's query.",
        (_, "BlobImmutableDueToPolicy" or "BlobImmutableDueToLegalHold" or "ObjectLockedByBucketPolicy") =>
            $"a retention policy or a legal hold protects the file ({code}).",
        (401 or 403, _) => $"access is denied ({code}). Check the credentials, and that they may list, read, write and delete there.",
        _ => $"the service responded with {status} {code}.",
    };
}
