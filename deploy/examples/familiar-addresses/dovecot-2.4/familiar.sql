CREATE TABLE familiar (login TEXT, address TEXT, seen INTEGER, PRIMARY KEY (login, address));
