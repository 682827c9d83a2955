// Made by `npm run types` of handlers/openapi.json.

export interface paths {
    "/auth/anon": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Find or make the anonymous user of a device
         * @description The device_hash is a secret: whoever knows it is signed in as that user. That of a new device has at least 8 characters. An Idempotency-Key is scoped to the device_hash. Without a device_hash the key must have at least 16 characters, since it is all that tells two callers apart. A replayed answer carries a new token.
         */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: {
                content: {
                    "application/json": components["schemas"]["SignInRequest"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["SignedIn"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/auth/oidc": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * Sign in with Apple, Google or another OpenID provider
         * @description Without Authorization it finds the person's account, or makes one. With a user's token it links the provider to that user; if the person has an account, the user is merged into it. A user that is linked already is never merged (ACCOUNT_CONFLICT).
         */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody: {
                content: {
                    "application/json": components["schemas"]["IDToken"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["SignedIn"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/auth/refresh": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * A new token; the old one stays valid until it expires
         * @description Writes nothing; each call signs another token. A revoked user is refused with FORBIDDEN.
         */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Token"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * The caller's jobs, newest first
         * @description 50 at most. With a status filter a page may be short, even empty, and still have a next one: go on while X-Next-Cursor is there.
         */
        get: {
            parameters: {
                query?: {
                    /** @description where the last page ended */
                    cursor?: string;
                    /** @description 50 at most */
                    limit?: number;
                    /** @description only those in this status */
                    status?: string;
                };
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["JobLine"][];
                    };
                };
            };
        };
        put?: never;
        /** Debit the items and open a job */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody: {
                content: {
                    "application/json": components["schemas"]["JobRequest"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["JobCreated"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs/{id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * One of the caller's jobs
         * @description Also one that ended long ago and has left the state for the archive. When the archive's file cannot be read the answer is 503 UNAVAILABLE.
         */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["JobAnswer"];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs/{id}/cancel": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /** End a job at once and refund what was not done */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["CanceledAnswer"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs/{id}/confirm-upload": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /** Say that every input is there */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Confirmed"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs/{id}/execute": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /** Queue every item */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: {
                content: {
                    "application/json": components["schemas"]["Execution"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["QueuedAnswer"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs/{id}/history": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** Every transition the job and its items ever made */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["History"];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/jobs/{id}/stream-urls": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * URLs with which a browser opens the job's stream
         * @description For EventSource and WebSocket, which cannot set a header. They are good for this job's stream alone and for five minutes; what is open by then goes on.
         */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["StreamURLs"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/me": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** The caller's account */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Account"];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        /**
         * Delete the caller's account, after a waiting time
         * @description Its tokens are refused from now on (ACCOUNT_DELETED). Any sign-in during the waiting time keeps the account, also one by its device_hash.
         */
        delete: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Deletion"];
                    };
                };
            };
        };
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/me/billing": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /**
         * The caller's ledger
         * @description Newest first, bookings that have left the state for the archive included. When the archive's file cannot be read a page ends before it, with a `next_cursor`, and the next one is 503 UNAVAILABLE.
         */
        get: {
            parameters: {
                query?: {
                    /** @description where the last page ended */
                    cursor?: string;
                    /** @description 50 at most */
                    limit?: number;
                };
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["LedgerPage"];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/me/export": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * A URL of the caller's ZIP file
         * @description For a browser or a download manager: the URL needs no header, and serves ranges. It waits some seconds for the file.
         */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: {
                content: {
                    "application/json": components["schemas"]["ExportRequest"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["AccountExport"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/me/links": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** The providers that sign in to the caller's account */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Links"];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/me/links/{provider}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        post?: never;
        /**
         * Remove a provider from the caller's account
         * @description The last provider of a user without a device stays (ACCOUNT_CONFLICT).
         */
        delete: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    provider: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Links"];
                    };
                };
            };
        };
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/payments/checkout": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        get?: never;
        put?: never;
        /**
         * A page of Stripe's on which the caller pays
         * @description The credits are booked when Stripe has told that it is paid, seconds after.
         */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody: {
                content: {
                    "application/json": components["schemas"]["CheckoutRequest"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Checkout"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/presets": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** What kinds of picture there are */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["PresetLine"][];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/presets/{id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** What can be changed in a kind of picture */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Preset"];
                    };
                };
            };
        };
        put?: never;
        post?: never;
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/rules": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** The caller's rules */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["RuleList"];
                    };
                };
            };
        };
        put?: never;
        /** Save a rule */
        post: {
            parameters: {
                query?: never;
                header?: never;
                path?: never;
                cookie?: never;
            };
            requestBody: {
                content: {
                    "application/json": components["schemas"]["NewRule"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["RuleAnswer"];
                    };
                };
            };
        };
        delete?: never;
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
    "/rules/{id}": {
        parameters: {
            query?: never;
            header?: never;
            path?: never;
            cookie?: never;
        };
        /** One of the caller's rules */
        get: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["RuleAnswer"];
                    };
                };
            };
        };
        /** Change what is named */
        put: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: {
                content: {
                    "application/json": components["schemas"]["RuleChange"];
                };
            };
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["RuleAnswer"];
                    };
                };
            };
        };
        post?: never;
        /** Delete a rule and free its slot */
        delete: {
            parameters: {
                query?: never;
                header?: never;
                path: {
                    id: string;
                };
                cookie?: never;
            };
            requestBody?: never;
            responses: {
                /** @description data of the envelope */
                200: {
                    headers: {
                        [name: string]: unknown;
                    };
                    content: {
                        "application/json": components["schemas"]["Deleted"];
                    };
                };
            };
        };
        options?: never;
        head?: never;
        patch?: never;
        trace?: never;
    };
}
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        Account: {
            /** @description in use */
            concurrent_jobs: number;
            /** Format: int64 */
            credits: number;
            limits: components["schemas"]["Limits"];
            plan: string;
            /**
             * Format: date-time
             * @description nil: the plan has no end, or the user has paid for none
             */
            plan_ends_at?: string;
            /** @description in use */
            rule_slots: number;
            user_id: string;
        };
        AccountExport: {
            /** Format: int64 */
            bytes: number;
            /** Format: date-time */
            expires_at: string;
            /** @description false: it is being made; ask again */
            ready: boolean;
            /** Format: date-time */
            requested_at: string;
            /** @description presigned for an hour, once it is ready */
            url: string;
        };
        CanceledAnswer: {
            canceled: boolean;
        };
        Checkout: {
            url: string;
        };
        CheckoutRequest: {
            product: string;
            /** @description 0: one */
            quantity?: number;
        };
        Concept: {
            action?: string;
            value?: string;
        };
        Confirmed: {
            confirmed: boolean;
            status: components["schemas"]["JobStatus"];
        };
        Deleted: {
            deleted: boolean;
            id: string;
        };
        Deletion: {
            /**
             * Format: date-time
             * @description when the waiting time ends, or has ended
             */
            at?: string;
            /** @description none; waiting; erasing: it is closed, and its jobs and pictures are being removed; done */
            state: string;
        };
        Download: {
            idx: number;
            output_url: string;
            preview_url: string;
        };
        Error: {
            /** @description USER_MOVED: the cluster where the user lives */
            cell?: string;
            code: components["schemas"]["ErrorCode"];
            /** @description VALIDATION_FAILED: what was wrong where */
            fields?: components["schemas"]["Field"][];
            /** @description UPLOAD_INCOMPLETE: those of Missing whose picture is there and cannot be used */
            invalid?: components["schemas"]["Unusable"][];
            message: string;
            /** @description UPLOAD_INCOMPLETE: the items that need an upload */
            missing?: number[];
            sentence?: components["schemas"]["Sentence"];
            /** @description JOB_INVALID_TRANSITION: where the job is */
            status?: string;
            /** @description SETTINGS_MOVED: the version in force */
            version?: number;
        };
        /** @enum {string} */
        ErrorCode: "ACCOUNT_CONFLICT" | "ACCOUNT_DELETED" | "AUTH_EXPIRED_TOKEN" | "AUTH_INVALID_TOKEN" | "AUTH_REQUIRED" | "BODY_TOO_LARGE" | "CALLBACK_UNAUTHORIZED" | "CONCURRENCY_LIMIT" | "DIVERGED" | "FEATURE_LEVEL" | "FORBIDDEN" | "IDEMPOTENCY_MISMATCH" | "ID_TOKEN_INVALID" | "INSUFFICIENT_CREDITS" | "INTERNAL_ERROR" | "INVALID_ITEM_COUNT" | "INVALID_PRESET" | "ITEM_LIMIT" | "JOB_INVALID_TRANSITION" | "JOB_NOT_FOUND" | "JOIN_REFUSED" | "LAST_COPY" | "LEASE_LOST" | "MEMBER_EXISTS" | "MEMBER_REMOVED" | "METHOD_NOT_ALLOWED" | "MOVE_CONFLICT" | "NOT_FOUND" | "OUTCOME_UNKNOWN" | "PLAN_IN_USE" | "POSITION_GONE" | "QUEUE_FULL" | "QUORUM_AT_RISK" | "RATE_LIMITED" | "RULE_NOT_FOUND" | "RULE_SLOT_LIMIT" | "SETTINGS_MOVED" | "SQL_ERROR" | "SQL_LIMIT" | "SQL_READ_ONLY" | "STORAGE_FULL" | "UNAVAILABLE" | "UNSUPPORTED_MEDIA_TYPE" | "UPLOAD_INCOMPLETE" | "USER_MOVED" | "VALIDATION_FAILED";
        Execution: {
            concepts?: {
                [key: string]: components["schemas"]["Concept"];
            };
            /** @description of the preset */
            output_template?: string;
            protect?: string[];
            /** @description wins over concepts and protect */
            rule_id?: string;
        };
        ExportRequest: {
            /** @description replace a file that is ready; a user may do so once an hour */
            fresh?: boolean;
        };
        Field: {
            field: string;
            reason: string;
            sentence?: components["schemas"]["Sentence"];
        };
        History: {
            events: components["schemas"]["Transition"][];
        };
        IDToken: {
            id_token: string;
            /** @description that the provider was asked with, or whose SHA-256 it was asked with */
            nonce?: string;
        };
        Item: {
            /** @description why it failed, in the worker's words */
            error?: string;
            idx: number;
            sentence?: components["schemas"]["Sentence"];
            status: components["schemas"]["ItemStatus"];
        };
        ItemEvent: {
            /** Format: date-time */
            at: string;
            /** @description why it failed */
            error?: string;
            idx: number;
            /** @description of one that is done */
            output_url?: string;
            preview_url?: string;
            progress: components["schemas"]["Progress"];
            sentence?: components["schemas"]["Sentence"];
            status: components["schemas"]["ItemStatus"];
        };
        /** @enum {string} */
        ItemStatus: "pending" | "running" | "done" | "failed" | "canceled";
        Job: {
            /** @description its last upload confirms it */
            auto_confirm: boolean;
            /** @description and queues it */
            auto_execute: boolean;
            /** Format: date-time */
            created_at: string;
            done_items: number;
            download_urls: components["schemas"]["Download"][];
            failed_items: number;
            items: components["schemas"]["Item"][];
            job_id: string;
            preset: string;
            /** @description while created */
            presigned_urls?: components["schemas"]["Upload"][];
            queue?: components["schemas"]["Place"];
            /** @description the job whose dead items it tries again */
            retry_of?: string;
            status: components["schemas"]["JobStatus"];
            total_items: number;
            /** Format: date-time */
            updated_at: string;
            user_id: string;
        };
        JobAnswer: {
            job: components["schemas"]["Job"];
        };
        JobCreated: {
            confirm_url: string;
            /** Format: date-time */
            expires_at: string;
            job_id: string;
            presigned_urls: components["schemas"]["Upload"][];
            status: components["schemas"]["JobStatus"];
        };
        JobLine: {
            /** Format: date-time */
            created_at: string;
            job_id: string;
            preset: string;
            progress: {
                done: number;
                failed: number;
                total: number;
            };
            status: components["schemas"]["JobStatus"];
        };
        JobRequest: {
            /** @description AutoConfirm has the last usable upload confirm the job; AutoExecute has it queue the job too. Both need a cluster at feature level 3. What keeps such a job from the queue stands in its history; Execute is for the caller to call then. */
            auto_confirm?: boolean;
            auto_execute?: components["schemas"]["Execution"];
            item_count: number;
            preset: string;
        };
        /** @enum {string} */
        JobStatus: "created" | "uploaded" | "queued" | "running" | "done" | "failed" | "canceled";
        LedgerEvent: {
            /** @description the merged user whose row and balance this is; empty: the account's own */
            alias?: string;
            /** Format: int64 */
            amount: number;
            /** Format: int64 */
            balance: number;
            /** Format: date-time */
            created_at: string;
            id: string;
            ref: string;
            type: string;
        };
        LedgerPage: {
            events: components["schemas"]["LedgerEvent"][];
            /** @description empty at the end */
            next_cursor: string | null;
        };
        Limits: {
            max_concurrency: number;
            max_items: number;
            max_rule_slots: number;
        };
        Link: {
            /** @description empty: the provider has verified none */
            email: string;
            /** Format: date-time */
            linked_at: string;
            provider: string;
            subject: string;
        };
        Links: {
            links: components["schemas"]["Link"][];
        };
        NewRule: {
            concepts: {
                [key: string]: components["schemas"]["Concept"];
            };
            name: string;
            preset_id: string;
            /** @description left out: the preset's own */
            protect?: string[];
        };
        OutputTemplate: {
            description?: string;
            id?: string;
            name?: string;
        };
        Percent: {
            idx?: number;
            percent?: number;
        };
        Place: {
            /** @description seconds until it is its turn, about; nil: nobody can say */
            eta_s: number | null;
            /** @description 1 is next; 0: nothing of it is ready */
            position: number;
            /** @description what it waits for */
            reason: string;
        };
        Preset: {
            concepts: string[];
            id: string;
            name: string;
            output_templates: components["schemas"]["OutputTemplate"][];
            protect_defaults: string[];
        };
        PresetLine: {
            concept_count: number;
            description: string;
            id: string;
            name: string;
        };
        Progress: {
            done: number;
            failed: number;
            total: number;
        };
        ProgressEvent: {
            items: components["schemas"]["Percent"][];
        };
        QueuedAnswer: {
            queued: boolean;
            status: components["schemas"]["JobStatus"];
        };
        Rule: {
            concepts: {
                [key: string]: components["schemas"]["Concept"];
            };
            /** Format: date-time */
            created_at: string;
            id: string;
            name: string;
            preset_id: string;
            protect: string[];
            /** Format: date-time */
            updated_at: string;
            user_id: string;
        };
        RuleAnswer: {
            rule: components["schemas"]["Rule"];
        };
        RuleChange: {
            concepts?: {
                [key: string]: components["schemas"]["Concept"];
            };
            name?: string;
            protect?: string[];
        };
        RuleList: {
            rules: components["schemas"]["Rule"][];
        };
        Sentence: {
            /** @description values by their names: strings, numbers, lists of strings, other sentences */
            data?: {
                [key: string]: unknown;
            };
            id: string;
        };
        SignedIn: {
            is_new: boolean;
            /** @description the user that asked has become an alias of this one */
            merged?: boolean;
            plan: string;
            /** @description the account was about to be deleted, and is kept */
            restored?: boolean;
            token: string;
            user_id: string;
        };
        SignInRequest: {
            /** @description a secret: whoever has it is this user; none gives a new user */
            device_hash?: string;
        };
        StatusEvent: {
            /** Format: date-time */
            at: string;
            detail: string;
            from: string;
            job_id: string;
            progress: components["schemas"]["Progress"];
            sentence?: components["schemas"]["Sentence"];
            status: components["schemas"]["JobStatus"];
        };
        StreamURLs: {
            events_url: string;
            /**
             * Format: date-time
             * @description a stream that is open by then goes on
             */
            expires_at: string;
            ws_url: string;
        };
        Token: {
            token: string;
        };
        Transition: {
            /** Format: date-time */
            at: string;
            by: string;
            detail: string;
            /** @description empty: it began */
            from: string;
            index: number;
            /** @description nil: the job itself */
            item: number | null;
            /** @description of steps with the same index */
            ordinal: number;
            sentence?: components["schemas"]["Sentence"];
            to: string;
        };
        Unusable: {
            idx: number;
            reason: string;
            sentence?: components["schemas"]["Sentence"];
        };
        Upload: {
            idx: number;
            key: string;
            url: string;
        };
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type Account = components['schemas']['Account'];
export type AccountExport = components['schemas']['AccountExport'];
export type CanceledAnswer = components['schemas']['CanceledAnswer'];
export type Checkout = components['schemas']['Checkout'];
export type CheckoutRequest = components['schemas']['CheckoutRequest'];
export type Concept = components['schemas']['Concept'];
export type Confirmed = components['schemas']['Confirmed'];
export type Deleted = components['schemas']['Deleted'];
export type Deletion = components['schemas']['Deletion'];
export type Download = components['schemas']['Download'];
export type Error = components['schemas']['Error'];
export type ErrorCode = components['schemas']['ErrorCode'];
export type Execution = components['schemas']['Execution'];
export type ExportRequest = components['schemas']['ExportRequest'];
export type Field = components['schemas']['Field'];
export type History = components['schemas']['History'];
export type IdToken = components['schemas']['IDToken'];
export type Item = components['schemas']['Item'];
export type ItemEvent = components['schemas']['ItemEvent'];
export type ItemStatus = components['schemas']['ItemStatus'];
export type Job = components['schemas']['Job'];
export type JobAnswer = components['schemas']['JobAnswer'];
export type JobCreated = components['schemas']['JobCreated'];
export type JobLine = components['schemas']['JobLine'];
export type JobRequest = components['schemas']['JobRequest'];
export type JobStatus = components['schemas']['JobStatus'];
export type LedgerEvent = components['schemas']['LedgerEvent'];
export type LedgerPage = components['schemas']['LedgerPage'];
export type Limits = components['schemas']['Limits'];
export type Link = components['schemas']['Link'];
export type Links = components['schemas']['Links'];
export type NewRule = components['schemas']['NewRule'];
export type OutputTemplate = components['schemas']['OutputTemplate'];
export type Percent = components['schemas']['Percent'];
export type Place = components['schemas']['Place'];
export type Preset = components['schemas']['Preset'];
export type PresetLine = components['schemas']['PresetLine'];
export type Progress = components['schemas']['Progress'];
export type ProgressEvent = components['schemas']['ProgressEvent'];
export type QueuedAnswer = components['schemas']['QueuedAnswer'];
export type Rule = components['schemas']['Rule'];
export type RuleAnswer = components['schemas']['RuleAnswer'];
export type RuleChange = components['schemas']['RuleChange'];
export type RuleList = components['schemas']['RuleList'];
export type Sentence = components['schemas']['Sentence'];
export type SignedIn = components['schemas']['SignedIn'];
export type SignInRequest = components['schemas']['SignInRequest'];
export type StatusEvent = components['schemas']['StatusEvent'];
export type StreamUrLs = components['schemas']['StreamURLs'];
export type Token = components['schemas']['Token'];
export type Transition = components['schemas']['Transition'];
export type Unusable = components['schemas']['Unusable'];
export type Upload = components['schemas']['Upload'];
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
