namespace RaftKv;

/// <summary>Keeps the secrets that URLs can carry out of messages.</summary>
internal static class UrlRedactor
{
    /// <summary>Removes the user, the password and the query from each URL in a text, even from one that is malformed.</summary>
    public static string RedactAllUrls(string text) => string.Join(' ', text.Split(' ').Select(RedactUrl));

    /// <summary>Redacts a text that contains at most one URL, whose secret may contain spaces.</summary>
    public static string RedactUrl(string text)
    {
        int authorityStart = text.IndexOf(":/", StringComparison.Ordinal);
        if (authorityStart < 0)
            return text;
        authorityStart += text.AsSpan(authorityStart).StartsWith("://") ? 3 : 2;
        // Cut at the last @, because an unescaped password may contain any character. After a ?, the @ may be in the query, so hide everything.
        int atSignIndex = text.LastIndexOf('@');
        int queryStart = text.IndexOf('?', authorityStart);
        if (queryStart >= 0 && queryStart < atSignIndex)
            return $"{text[..authorityStart]}…";
        return text[..authorityStart] + text[Math.Max(authorityStart, atSignIndex + 1)..(queryStart < 0 ? text.Length : queryStart)];
    }
}
